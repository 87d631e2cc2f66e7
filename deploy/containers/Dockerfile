# From the root of the repository, or of the unpacked tarball:
#   docker build -f deploy/containers/Dockerfile -t lockstep:0.7.0 .
# To show the commit in `lockstep --version`, add --build-arg LOCKSTEP_COMMIT="$(git rev-parse --short=8 HEAD)".
# This file uses nothing that needs BuildKit, which Debian 12's Docker does not use by default.

FROM rust:1.100-bookworm AS build
ARG LOCKSTEP_COMMIT=unknown
WORKDIR /source
COPY . .
# The tarball has no source code. Its program goes into the image unchanged.
RUN if [ -e Cargo.toml ]; then \
        cargo build --profile dist --locked --package lockstep \
        && install -D --strip target/dist/lockstep /out/bin/lockstep \
        && rm -r target; \
    else \
        install -D bin/lockstep /out/bin/lockstep; \
    fi \
    && for role in sequencer engine logger gateway supervisor publisher reporter relay web; do \
        ln -s lockstep /out/bin/lockstep-$role || exit; \
    done \
    && install -d /out/data

# The C library and root certificates, and no shell.
FROM gcr.io/distroless/cc-debian12:nonroot
COPY --from=build /out/bin/ /usr/bin/
# A new volume takes the owner of this directory.
COPY --from=build --chown=65532:65532 /out/data /var/lib/lockstep
USER 65532:65532
ENV LOCKSTEP_CONFIG=/etc/lockstep/cluster.toml LOCKSTEP_HEALTH=0.0.0.0:9464 LOCKSTEP_IN_CONTAINER=1
VOLUME ["/var/lib/lockstep"]
EXPOSE 9878 9464
HEALTHCHECK --interval=5s --timeout=5s --start-period=120s CMD ["/usr/bin/lockstep", "health"]
ENTRYPOINT ["/usr/bin/lockstep"]
CMD ["node"]
