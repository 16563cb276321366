// github.com/jackc/pgx/v5: an integer, a UUID and a date as keys
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

func main() {
	ctx := context.Background()
	ids, err := pgx.Connect(ctx, "postgres://127.0.0.1:7432/")
	if err != nil {
		log.Fatal(err)
	}
	var uuid pgtype.UUID
	if err := uuid.Scan("7c9e6679-7425-40de-944b-e07fc1f90ae7"); err != nil {
		log.Fatal(err)
	}
	next := func(arguments string, values ...any) error {
		var id int64
		err := ids.QueryRow(ctx, "SELECT nextval("+arguments+")", values...).Scan(&id)
		if err == nil {
			fmt.Println(id)
		}
		return err
	}
	keys := map[string]any{
		"bigint": 42,
		"uuid":   uuid,
		"date":   time.Date(2027, 3, 1, 12, 0, 0, 0, time.Local),
	}
	for cast, key := range keys {
		if err := next("$1::regclass, $2::"+cast, "tickets", key); err != nil {
			log.Fatal(err)
		}
		// Without a cast, either pgx or the server may ask for one.
		var refusal *pgconn.PgError
		switch err := next("'tickets', $1", key); {
		case err == nil, strings.Contains(err.Error(), "into text format"):
		case errors.As(err, &refusal) && strings.Contains(refusal.Hint, "$1::date"):
		default:
			log.Fatal(err)
		}
	}
}
