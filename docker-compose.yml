# A local three-node Cassandra cluster for development and tests:
#
#   docker compose up -d --wait
#   export LSEQ_STORE=cassandra://127.0.0.1/shop
#
# Addresses for clients on the host:
#   node 1   127.0.0.1:9042, which is also the address that it advertises
#   node 2   10.213.77.12:9042, published as 127.0.0.1:9043
#   node 3   10.213.77.13:9042, published as 127.0.0.1:9044
# Docker on macOS and Windows has no route to container addresses. There, translate them in the URL:
#   cassandra://127.0.0.1/shop?map=10.213.77.12:9042=127.0.0.1:9043,10.213.77.13:9042=127.0.0.1:9044
#
# ScyllaDB, one node, so `lseq init` takes no `--rf`:
#   docker compose --profile scylla up -d --wait scylla
#   export LSEQ_STORE=scylla://127.0.0.1:9142/shop
#   lseq init
#
# `lseq serve` on this cluster (Linux only, because it uses the host network):
#   docker compose --profile serve run --rm serve init --rf 3
#   docker compose --profile serve up -d --wait

x-cassandra: &cassandra
  # Must match the default version in xtask/src/cluster/version.rs.
  image: cassandra:5.0.9
  mem_limit: 1536m
  healthcheck:
    # A node is ready when it serves CQL and knows both peers.
    test: ["CMD-SHELL", "cqlsh -e 'SELECT COUNT(*) FROM system.peers' | grep -qw 2"]
    interval: 10s
    timeout: 15s
    retries: 30
    start_period: 30s

x-environment: &environment
  CASSANDRA_CLUSTER_NAME: lseq
  CASSANDRA_DC: dc1
  CASSANDRA_RACK: rack1
  CASSANDRA_ENDPOINT_SNITCH: GossipingPropertyFileSnitch
  # Every node is a seed with a fixed token (see `command`), so all can start at once.
  CASSANDRA_SEEDS: 10.213.77.11,10.213.77.12,10.213.77.13
  CASSANDRA_NUM_TOKENS: "1"
  MAX_HEAP_SIZE: 512M
  HEAP_NEWSIZE: 128M
  # Paxos v2 is safe across topology changes, and a batch commit log keeps acknowledged writes when
  # a node crashes. Without the dynamic snitch, `lseq doctor` can compare the replicas.
  # The image has no variables for these settings, so they are system properties.
  JVM_EXTRA_OPTS: >-
    -Dcassandra.config.allow_system_properties=true
    -Dcassandra.settings.paxos_variant=v2
    -Dcassandra.settings.dynamic_snitch=false
    -Dcassandra.settings.commitlog_sync=batch
    -Dcassandra.settings.commitlog_sync_period=0ms
    -Dcassandra.system_auth.default_rf=3
    -Dcassandra.system_distributed.default_rf=3
    -Dcassandra.ring_delay_ms=2000
    -Dcassandra.skip_wait_for_gossip_to_settle=0

services:
  cassandra-1:
    <<: *cassandra
    environment:
      <<: *environment
      CASSANDRA_BROADCAST_RPC_ADDRESS: 127.0.0.1
    command: ["-Dcassandra.settings.initial_token=-9223372036854775808"]
    ports: ["127.0.0.1:9042:9042"]
    networks: {lseq: {ipv4_address: 10.213.77.11}}
    volumes: ["cassandra-1:/var/lib/cassandra"]

  cassandra-2:
    <<: *cassandra
    environment:
      <<: *environment
      CASSANDRA_BROADCAST_RPC_ADDRESS: 10.213.77.12
    command: ["-Dcassandra.settings.initial_token=-3074457345618258603"]
    ports: ["127.0.0.1:9043:9042"]
    networks: {lseq: {ipv4_address: 10.213.77.12}}
    volumes: ["cassandra-2:/var/lib/cassandra"]

  cassandra-3:
    <<: *cassandra
    environment:
      <<: *environment
      CASSANDRA_BROADCAST_RPC_ADDRESS: 10.213.77.13
    command: ["-Dcassandra.settings.initial_token=3074457345618258602"]
    ports: ["127.0.0.1:9044:9042"]
    networks: {lseq: {ipv4_address: 10.213.77.13}}
    volumes: ["cassandra-3:/var/lib/cassandra"]

  scylla:
    profiles: [scylla]
    image: scylladb/scylla:2026.1.11
    mem_limit: 1536m
    command:
      - --smp=1
      - --memory=750M
      # By default, ScyllaDB leaves 1.5 GiB to the system, which is all of `mem_limit`.
      - --reserve-memory=256M
      - --overprovisioned=1
      - --developer-mode=1
      # cqlsh may follow the advertised address, so listen on it inside the container too.
      - --rpc-address=0.0.0.0
      - --broadcast-rpc-address=127.0.0.1
    ports: ["127.0.0.1:9142:9042"]
    networks: {lseq: {ipv4_address: 10.213.77.21}}
    volumes: ["scylla:/var/lib/scylla"]
    healthcheck:
      test: ["CMD-SHELL", "cqlsh 127.0.0.1 -e 'SELECT now() FROM system.local'"]
      interval: 10s
      timeout: 15s
      retries: 30
      start_period: 30s

  serve:
    profiles: [serve]
    build: {context: ., dockerfile: packaging/Dockerfile}
    network_mode: host
    environment: {LSEQ_STORE: "cassandra://127.0.0.1/shop"}
    command: ["serve", "--auto-recover", "--create=orders"]
    # Host watermarks, which detect a crash or restore of the cluster.
    volumes: ["watermarks:/var/lib/lseq"]
    depends_on:
      cassandra-1: {condition: service_healthy}
      cassandra-2: {condition: service_healthy}
      cassandra-3: {condition: service_healthy}
    healthcheck:
      test: ["CMD", "bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/7080; printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' >&3; grep -q ' 200 ' <&3"]
      interval: 5s
      start_period: 30s

networks:
  lseq:
    ipam:
      config: [{subnet: 10.213.77.0/24}]

volumes:
  cassandra-1:
  cassandra-2:
  cassandra-3:
  scylla:
  watermarks:
