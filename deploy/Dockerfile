# From the root of the repository: docker build -f deploy/Dockerfile -t sundog:local .
FROM rust:1.100-bookworm AS build
WORKDIR /source
COPY . .
# The commit for `sundog --version`.
ARG SUNDOG_COMMIT
RUN cargo build --release --locked -p sundog-validator

FROM debian:bookworm-slim
# A new volume takes the owner of the directory that it covers.
RUN install -d -o 10000 -g 10000 /cluster /data
COPY --from=build /source/target/release/sundog /usr/local/bin/sundog
COPY deploy/new-cluster /usr/local/bin/new-cluster
USER 10000:10000
EXPOSE 8000-8007/udp 8000 8004 8899-8903
ENTRYPOINT ["sundog"]
