// github.com/lib/pq: one ID, then 9 with a parameter
package main

import (
	"database/sql"
	"fmt"
	"log"

	_ "github.com/lib/pq"
)

func main() {
	ids, err := sql.Open("postgres", "host=127.0.0.1 port=7432 sslmode=disable")
	if err != nil {
		log.Fatal(err)
	}
	var id int64
	err = ids.QueryRow("SELECT nextval('orders')").Scan(&id)
	for i := 0; err == nil && i < 9; i++ {
		fmt.Println(id)
		err = ids.QueryRow("SELECT nextval($1)", "orders").Scan(&id)
	}
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(id)
}
