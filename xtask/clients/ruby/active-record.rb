# ruby-activerecord ruby-pg: 10 rows of a model
require "active_record"

ActiveRecord::Base.configurations = {
  ActiveRecord::ConnectionHandling::DEFAULT_ENV.call => {
    primary: { adapter: "sqlite3", database: ":memory:" },
    ids: { adapter: "postgresql", host: "127.0.0.1", port: 7432, database: "ids" }
  }
}
ActiveRecord::Base.establish_connection :primary
ActiveRecord::Base.connection.create_table(:orders)
EXAMPLE ActiveRecord::Base
10.times { Order.create! }
puts Order.ids
