# syntax=docker/dockerfile:1

# Builds an image that contains a service and zklock. To build one of the demos, run this from the repository root:
#
#     docker build -f zk-config/service/Dockerfile --build-arg PRODUCT=leader-election -t candidate .
#
# For your own service, copy this file and Dockerfile.dockerignore into its package. See ../README.md.

FROM swift:6.3-bookworm AS build
# Install the headers of ZooKeeper's C client.
RUN apt-get update && apt-get install -y --no-install-recommends libzookeeper-mt-dev && rm -rf /var/lib/apt/lists/*
WORKDIR /source
COPY . .
# Without this, Swift 6.3 can recompile modules that an earlier command has built.
ENV SWIFT_DETERMINISTIC_HASHING=1
# The executable product to build.
ARG PRODUCT=leader-election
# The default build system of Swift 6.4.0 cannot link Foundation statically.
RUN swift build -c release --product "$PRODUCT" --static-swift-stdlib --build-system native \
    && install -D ".build/release/$PRODUCT" /result/service
# Build zklock in the library's own package, because the service may disable the traits that zklock needs. That package
# is this directory, a checkout in .build, or a path dependency in a subdirectory.
ARG ZKLOCK_TRAITS=default
RUN sources=$(find . -type d -path '*/Sources/zklock') \
    && if [ ! -d "$sources" ]; then echo "expected one Sources/zklock, but found: ${sources:-none}" >&2; exit 1; fi \
    && library=${sources%/Sources/zklock} \
    && swift build --package-path "$library" --traits "$ZKLOCK_TRAITS" \
        -c release --product zklock --static-swift-stdlib --build-system native \
    && install -s "$library/.build/release/zklock" /result/zklock

# Use the same Debian release as the build stage, so that the system libraries match.
FROM debian:bookworm-slim
# The executables load these at run time, so ldd does not list them:
#   libzookeeper-st2               ZooKeeper's C client
#   libssl3, ca-certificates       TLS, and the system's trust store
#   libsasl2-2, libsasl2-modules   DIGEST-MD5
#   libgssapi-krb5-2               Kerberos
#   tzdata                         The time zones of zklock. The service uses those of Swift's Foundation.
RUN apt-get update \
    && apt-get install -y --no-install-recommends \
        libzookeeper-st2 libssl3 ca-certificates libsasl2-2 libsasl2-modules libgssapi-krb5-2 tzdata \
    && rm -rf /var/lib/apt/lists/*
COPY --from=build /result/service /result/zklock /usr/local/bin/
# Use a numeric ID, because Kubernetes cannot verify runAsNonRoot from a user name.
USER 65534:65534
# Fail the build if zklock cannot start in this image.
RUN ["zklock", "--version"]
# On SIGTERM, the service should let its holders finish and close its session, which hands its locks over immediately.
STOPSIGNAL SIGTERM
# Start the service directly, because a shell would not forward the signal.
ENTRYPOINT ["/usr/local/bin/service"]
