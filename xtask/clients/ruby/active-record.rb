# ruby-activerecord ruby-pg: 10 IDs through its pool
require "active_record"

ActiveRecord::Base.establish_connection(adapter: "postgresql", host: "127.0.0.1", port: 7432, database: "ids")
10.times { puts ActiveRecord::Base.connection.select_value("SELECT nextval('orders')") }
