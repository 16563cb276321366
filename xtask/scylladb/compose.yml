# Three ScyllaDB nodes in three racks, for `cargo xtask check scylladb`.
# Node N serves CQL on 127.0.0.N.
# TABLETS_MODE is `enabled` or `disabled`. Read balancing is off, so that `lseq doctor` can read
# each replica on its own.

x-node: &node
  # Must match the image in the repository's docker-compose.yml.
  image: ${SCYLLA_IMAGE:-scylladb/scylla:2026.1.11}
  # Must hold --memory and --reserve-memory. The default reserve, 1.5 GiB, would leave no room.
  mem_limit: 1536m
  healthcheck:
    # A node opens its CQL port only after it has joined the cluster.
    test: ["CMD-SHELL", "cqlsh 127.0.0.1 -e 'SELECT now() FROM system.local'"]
    interval: 5s
    timeout: 15s
    retries: 60
    start_period: 30s

services:
  node-1:
    <<: *node
    container_name: lseq-scylladb-1
    command: >-
      --smp=1 --memory=750M --reserve-memory=256M --overprovisioned=1 --developer-mode=1
      --disable-version-check --seeds=10.213.78.11 --endpoint-snitch=GossipingPropertyFileSnitch
      --tablets-mode-for-new-keyspaces=${TABLETS_MODE:-enabled}
      --cache-hit-rate-read-balancing=0
      --rpc-address=0.0.0.0 --broadcast-rpc-address=127.0.0.1
    ports: ["127.0.0.1:9042:9042", "127.0.0.1:19042:19042"]
    networks: {cluster: {ipv4_address: 10.213.78.11}}
    volumes: ["./rack1.properties:/etc/scylla/cassandra-rackdc.properties:ro"]

  node-2:
    <<: *node
    container_name: lseq-scylladb-2
    command: >-
      --smp=1 --memory=750M --reserve-memory=256M --overprovisioned=1 --developer-mode=1
      --disable-version-check --seeds=10.213.78.11 --endpoint-snitch=GossipingPropertyFileSnitch
      --tablets-mode-for-new-keyspaces=${TABLETS_MODE:-enabled}
      --cache-hit-rate-read-balancing=0
      --rpc-address=0.0.0.0 --broadcast-rpc-address=127.0.0.2
    ports: ["127.0.0.2:9042:9042", "127.0.0.2:19042:19042"]
    networks: {cluster: {ipv4_address: 10.213.78.12}}
    volumes: ["./rack2.properties:/etc/scylla/cassandra-rackdc.properties:ro"]
    depends_on: {node-1: {condition: service_healthy}}

  node-3:
    <<: *node
    container_name: lseq-scylladb-3
    command: >-
      --smp=1 --memory=750M --reserve-memory=256M --overprovisioned=1 --developer-mode=1
      --disable-version-check --seeds=10.213.78.11 --endpoint-snitch=GossipingPropertyFileSnitch
      --tablets-mode-for-new-keyspaces=${TABLETS_MODE:-enabled}
      --cache-hit-rate-read-balancing=0
      --rpc-address=0.0.0.0 --broadcast-rpc-address=127.0.0.3
    ports: ["127.0.0.3:9042:9042", "127.0.0.3:19042:19042"]
    networks: {cluster: {ipv4_address: 10.213.78.13}}
    volumes: ["./rack3.properties:/etc/scylla/cassandra-rackdc.properties:ro"]
    depends_on: {node-2: {condition: service_healthy}}

networks:
  cluster:
    ipam:
      config: [{subnet: 10.213.78.0/24}]
