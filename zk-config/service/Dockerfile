# syntax=docker/dockerfile:1

# Builds an image for a service that uses the library. To build one of the demos, run this from the repository root:
#
#     docker build -f zk-config/service/Dockerfile --build-arg PRODUCT=leader-election -t candidate .
#
# For your own service, copy this file and Dockerfile.dockerignore into its package. See ../README.md.

FROM swift:6.3-bookworm AS build
# Install the headers of ZooKeeper's C client.
RUN apt-get update && apt-get install -y --no-install-recommends libzookeeper-mt-dev && rm -rf /var/lib/apt/lists/*
WORKDIR /source
COPY . .
# The executable product to build.
ARG PRODUCT=leader-election
RUN swift build -c release --product "$PRODUCT" --static-swift-stdlib \
    && install -D "$(swift build -c release --show-bin-path)/$PRODUCT" /result/service

# Use the same Debian release as the build stage, so that the system libraries match.
FROM debian:bookworm-slim
# The service loads the C client at run time, so the executable does not list it as a dependency.
# For TLS, add libssl3. For DIGEST-MD5, add libsasl2-2 and libsasl2-modules. For Kerberos, add libgssapi-krb5-2.
RUN apt-get update && apt-get install -y --no-install-recommends libzookeeper-st2 && rm -rf /var/lib/apt/lists/*
COPY --from=build /result/service /usr/local/bin/service
# Use a numeric ID, because Kubernetes cannot verify runAsNonRoot from a user name.
USER 65534:65534
# On SIGTERM, the service should let its holders finish and close its session, which hands its locks over immediately.
STOPSIGNAL SIGTERM
# Start the service directly, because a shell would not forward the signal.
ENTRYPOINT ["/usr/local/bin/service"]
