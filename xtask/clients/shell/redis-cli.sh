# redis-tools: one ID, then 9 commands on one connection
EXAMPLE redis-cli
yes INCR orders | head -n 9 | redis-cli -p 7379
