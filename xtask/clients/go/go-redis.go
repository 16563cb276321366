// github.com/redis/go-redis/v9: one ID, then 9 in a pipeline
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/redis/go-redis/v9"
)

func main() {
	ctx := context.Background()
	ids := redis.NewClient(&redis.Options{Addr: "127.0.0.1:7379"})
	fmt.Println(ids.Incr(ctx, "orders").Val())
	results, err := ids.Pipelined(ctx, func(pipeline redis.Pipeliner) error {
		for range 9 {
			pipeline.Incr(ctx, "orders")
		}
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	for _, result := range results {
		fmt.Println(result.(*redis.IntCmd).Val())
	}
}
