# Build from the root of the repository: docker build --file deploy/Dockerfile --tag antfarm .
FROM rust:1.95-bookworm AS build
WORKDIR /src
COPY . .
RUN deploy/package.sh --out /packages tar && tar --extract --file /packages/*.tar.gz --directory /packages

FROM debian:bookworm-slim
COPY --from=build /packages/antfarm/usr/bin/antfarm /usr/bin/
COPY --from=build /packages/antfarm/usr/share/doc/antfarm /usr/share/doc/antfarm
# The public CAs, for an S3 store.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
# Any user can create its data directory and a file store, so a container can run as the owner of the mounted keys.
RUN useradd --uid 10001 --no-create-home --home-dir /var/lib/antfarm --shell /usr/sbin/nologin antfarm \
    && install -d -m 1777 /var/lib/antfarm /srv/antfarm
USER 10001:10001
VOLUME /var/lib/antfarm
EXPOSE 7101 7201
ENTRYPOINT ["antfarm"]
CMD ["--help"]
