// github.com/jackc/pgx/v5: one ID, then 9 with a parameter in a cached prepared statement
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/jackc/pgx/v5/pgxpool"
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	ids, err := pgxpool.New(ctx, "postgres://127.0.0.1:7432/")
	if err != nil {
		return err
	}
	var id int64
	err = ids.QueryRow(ctx, "SELECT nextval('orders')").Scan(&id)
	for i := 0; err == nil && i < 9; i++ {
		fmt.Println(id)
		err = ids.QueryRow(ctx, "SELECT nextval($1)", "orders").Scan(&id)
	}
	fmt.Println(id)
	return err
}
