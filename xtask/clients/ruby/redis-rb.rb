# ruby-redis: one ID, then 9 in a pipeline
EXAMPLE Redis.new
puts ids.pipelined { |pipeline| 9.times { pipeline.incr("orders") } }
