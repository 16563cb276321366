module clients

go 1.27

require (
	github.com/gocql/gocql v1.7.0
	github.com/jackc/pgx/v5 v5.14.1
	github.com/lib/pq v1.12.3
	github.com/redis/go-redis/v9 v9.24.1
)
