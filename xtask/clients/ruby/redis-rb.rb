# ruby-redis: one ID, then 9 in a pipeline
require "redis"

ids = Redis.new(port: 7379)
puts ids.incr("orders")
puts ids.pipelined { |pipeline| 9.times { pipeline.incr("orders") } }
