# docker build -f packaging/Dockerfile -t lseq:0.2.0 .
# The compiler that the workflows test; see "Compiler bugs" in verification/README.md.
FROM rust:1.100.1-slim-trixie AS build
WORKDIR /src
COPY . .
RUN cargo install --locked --path cli --root /lseq

FROM debian:trixie-slim
# A SQL server's certificate is verified against the system's root certificates.
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates \
    && rm -rf /var/lib/apt/lists/*
COPY --from=build /lseq/bin/lseq /usr/local/bin/
COPY docs /usr/share/doc/lseq/docs
COPY cql /usr/share/doc/lseq/cql
# Mount a volume at /var/lib/lseq, so that the host watermarks outlive the container.
RUN install -d -o 65532 -g 65532 -m 0700 /var/lib/lseq
ENV XDG_STATE_HOME=/var/lib
# This user has no home directory, so the store must be configured explicitly. A default SQLite
# file would be lost with the container, and its IDs would be reissued.
USER 65532:65532
# By default, the server listens on loopback, which published ports do not reach. Pass an address
# such as `--http=0.0.0.0:7080`, a password, and a certificate or `--no-tls`, as
# docs/guides/containers.md shows.
EXPOSE 7379 7432 7080
ENTRYPOINT ["lseq"]
# On a cluster, the server starts only after `lseq init` has protected it; see docs/guarantee.md.
CMD ["serve"]
