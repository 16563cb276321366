# redis: one ID, 4 in a transaction, then 5 by INCRBY
EXAMPLE import redis
pipeline = ids.pipeline()
for _ in range(4):
    pipeline.incr("orders")
print(*pipeline.execute(), sep="\n")
last = ids.incr("orders", 5)
print(*range(last - 4, last + 1), sep="\n")
