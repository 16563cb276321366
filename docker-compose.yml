# Three Cassandra nodes for development and tests, and optionally a server or a benchmark.
# docs/guides/containers.md has the commands. To remove everything, including the data:
#   docker compose --profile serve --profile scylla down --volumes
#
# Store URLs:
#   on a Linux host       cassandra://127.0.0.1/shop
#   on macOS              cassandra://127.0.0.1/shop?map=10.213.77.12:9042=127.0.0.1:9043,10.213.77.13:9042=127.0.0.1:9044
#   in a container        cassandra://cassandra-1/shop?map=127.0.0.1:9042=10.213.77.11:9042
# Use the ports 9043 and 9044 only in `map`, because a contact point's port applies to all nodes.
#
# The addresses are fixed, so that `map` can name them. If Docker reports that the pool overlaps,
# run `docker compose down` in the other copy of this project, or set LSEQ_SUBNET=10.213.80.
#
# ScyllaDB, one node, so `lseq init` takes no `--rf`:
#   docker compose --profile scylla up -d --wait scylla
#   export LSEQ_STORE=scylla://127.0.0.1:9142/shop
#   lseq init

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
  CASSANDRA_SEEDS: ${LSEQ_SUBNET:-10.213.77}.11,${LSEQ_SUBNET:-10.213.77}.12,${LSEQ_SUBNET:-10.213.77}.13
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

x-lseq: &lseq
  build: {context: ., dockerfile: packaging/Dockerfile}
  networks: [lseq]
  depends_on:
    cassandra-1: {condition: service_healthy}
    cassandra-2: {condition: service_healthy}
    cassandra-3: {condition: service_healthy}

services:
  cassandra-1:
    <<: *cassandra
    environment:
      <<: *environment
      # Docker on macOS and Windows has no route to container addresses.
      CASSANDRA_BROADCAST_RPC_ADDRESS: 127.0.0.1
    command: ["-Dcassandra.settings.initial_token=-9223372036854775808"]
    ports: ["127.0.0.1:9042:9042"]
    networks: {lseq: {ipv4_address: "${LSEQ_SUBNET:-10.213.77}.11"}}
    volumes: ["cassandra-1:/var/lib/cassandra"]

  cassandra-2:
    <<: *cassandra
    environment:
      <<: *environment
      CASSANDRA_BROADCAST_RPC_ADDRESS: ${LSEQ_SUBNET:-10.213.77}.12
    command: ["-Dcassandra.settings.initial_token=-3074457345618258603"]
    ports: ["127.0.0.1:9043:9042"]
    networks: {lseq: {ipv4_address: "${LSEQ_SUBNET:-10.213.77}.12"}}
    volumes: ["cassandra-2:/var/lib/cassandra"]

  cassandra-3:
    <<: *cassandra
    environment:
      <<: *environment
      CASSANDRA_BROADCAST_RPC_ADDRESS: ${LSEQ_SUBNET:-10.213.77}.13
    command: ["-Dcassandra.settings.initial_token=3074457345618258602"]
    ports: ["127.0.0.1:9044:9042"]
    networks: {lseq: {ipv4_address: "${LSEQ_SUBNET:-10.213.77}.13"}}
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
    networks: {lseq: {ipv4_address: "${LSEQ_SUBNET:-10.213.77}.21"}}
    volumes: ["scylla:/var/lib/scylla"]
    healthcheck:
      test: ["CMD-SHELL", "cqlsh 127.0.0.1 -e 'SELECT now() FROM system.local'"]
      interval: 10s
      timeout: 15s
      retries: 30
      start_period: 30s

  # Creates the keyspace and tables unless they exist, with the protection `skip-ahead`.
  init:
    <<: *lseq
    profiles: [serve]
    environment:
      LSEQ_STORE: &shop cassandra://cassandra-1,cassandra-2,cassandra-3/shop?map=127.0.0.1:9042=${LSEQ_SUBNET:-10.213.77}.11:9042
      LSEQ_WATERMARK_DIR: "off"
    command: ["init", "--rf=3"]

  serve:
    <<: *lseq
    profiles: [serve]
    # `lseq recover` would take each new container for another host.
    hostname: serve
    environment: {LSEQ_STORE: *shop}
    # The server has no password, so its ports are published on loopback only.
    command: ["serve", "--create=orders", "--no-password", "--http=0.0.0.0:7080", "--redis=0.0.0.0:7379", "--postgres=0.0.0.0:7432"]
    ports: ["127.0.0.1:7080:7080", "127.0.0.1:7379:7379", "127.0.0.1:7432:7432"]
    # Host watermarks, which detect a restore of the cluster.
    volumes: ["watermarks:/var/lib/lseq"]
    depends_on:
      init: {condition: service_completed_successfully}
    # `docker compose restart` does not wait for the nodes, and the server exits if none responds.
    restart: on-failure
    healthcheck:
      test: ["CMD", "bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/7080; printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' >&3; grep -q ' 200 ' <&3"]
      interval: 5s
      start_period: 30s

  bench:
    <<: *lseq
    profiles: [bench]
    environment:
      LSEQ_STORE: cassandra://cassandra-1/bench?map=127.0.0.1:9042=${LSEQ_SUBNET:-10.213.77}.11:9042
    entrypoint: ["sh", "-c", 'lseq init --rf=3 && exec lseq bench "$$@"', "bench"]
    command: ["--clients=1,4", "--processes", "--duration=5s", "--html=bench.html"]
    # Passes Ctrl-C on to the benchmark.
    init: true
    # The image's user cannot write the report to a directory of the host.
    user: root
    working_dir: /report
    volumes: [".:/report", "/var/lib/lseq"]

networks:
  lseq:
    ipam:
      config: [{subnet: "${LSEQ_SUBNET:-10.213.77}.0/24"}]

volumes:
  cassandra-1:
  cassandra-2:
  cassandra-3:
  scylla:
  watermarks:
