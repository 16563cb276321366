// github.com/gocql/gocql: 10 rows stored in Cassandra
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"strconv"
	"time"

	"github.com/gocql/gocql"
	"github.com/redis/go-redis/v9"
)

EXAMPLE gocql.Session

func main() {
	cache := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379"})
	if err := cache.Set(context.Background(), "page", "cached", 0).Err(); err != nil {
		log.Fatal(err)
	}
	cluster := gocql.NewCluster("cassandra-1")
	cluster.Keyspace = "shop"
	db, err := cluster.CreateSession()
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	for range 10 {
		id, err := createOrder(db, "lamp")
		if err != nil {
			log.Fatal(err)
		}
		if err := db.Query("SELECT id FROM orders WHERE id = ?", id).Scan(&id); err != nil {
			log.Fatal(err)
		}
		fmt.Println(id)
	}
}
