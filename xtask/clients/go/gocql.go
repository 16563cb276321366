// github.com/gocql/gocql github.com/redis/go-redis/v9: 10 rows written to Cassandra and read back
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/gocql/gocql"
	"github.com/redis/go-redis/v9"
)

EXAMPLE gocql.Session

func main() {
	ids := redis.NewClient(&redis.Options{Addr: "127.0.0.1:7379"})
	cluster := gocql.NewCluster("cassandra-1")
	cluster.Keyspace = "shop"
	db, err := cluster.CreateSession()
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	for range 10 {
		id, err := createOrder(context.Background(), ids, db, "lamp")
		if err != nil {
			log.Fatal(err)
		}
		if err := db.Query("SELECT id FROM orders WHERE id = ?", id).Scan(&id); err != nil {
			log.Fatal(err)
		}
		fmt.Println(id)
	}
}
