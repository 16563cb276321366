# redis: one ID, 4 in a transaction, then 5 by INCRBY
import redis

ids = redis.Redis(port=7379)
print(ids.incr("orders"))
pipeline = ids.pipeline()
for _ in range(4):
    pipeline.incr("orders")
print(*pipeline.execute(), sep="\n")
last = ids.incr("orders", 5)
print(*range(last - 4, last + 1), sep="\n")
