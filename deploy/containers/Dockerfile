# From the root of the repository:
#   docker build -f deploy/containers/Dockerfile --build-arg LOCKSTEP_COMMIT="$(git rev-parse --short=8 HEAD)" -t lockstep:0.4.0 .

FROM rust:1.90-bookworm AS build
ARG LOCKSTEP_COMMIT=unknown
WORKDIR /source
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/source/target \
    cargo build --profile dist --locked --package lockstep \
    && install -D --strip --target-directory /out/bin target/dist/lockstep \
    && install -d /out/data

# The C library and root certificates, and no shell.
FROM gcr.io/distroless/cc-debian12:nonroot
COPY --from=build /out/bin/lockstep /usr/bin/lockstep
# A new volume takes the owner of this directory.
COPY --from=build --chown=65532:65532 /out/data /var/lib/lockstep
USER 65532:65532
ENV LOCKSTEP_CONFIG=/etc/lockstep/cluster.toml
ENV LOCKSTEP_HEALTH=0.0.0.0:9464
VOLUME ["/var/lib/lockstep"]
EXPOSE 9878 9464
HEALTHCHECK --interval=5s --timeout=5s --start-period=120s CMD ["/usr/bin/lockstep", "health"]
ENTRYPOINT ["/usr/bin/lockstep"]
CMD ["node"]
