# ruby-activerecord: 10 rows stored in SQLite
require "active_record"
require "redis"

Redis.new(port: 6379).set("page", "cached")
ActiveRecord::Base.establish_connection(adapter: "sqlite3", database: ":memory:")
ActiveRecord::Base.connection.create_table(:orders)
EXAMPLE ActiveRecord::Base
9.times { Order.create! }
Order.insert_all([{ id: Order.next_id }])
puts Order.ids
