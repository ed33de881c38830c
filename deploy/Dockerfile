# Build from the root of the repository: docker build --file deploy/Dockerfile --tag antfarm .
# For foragers that run Python tasks, add --target python. PYTHON is the version of Python in that image.
ARG PYTHON=3.13

FROM rust:1.100-bookworm AS build
WORKDIR /src
COPY . .
RUN deploy/package.sh --out /packages tar && tar --extract --file /packages/*.tar.gz --directory /packages

FROM ghcr.io/astral-sh/uv:0.12 AS uv

# Like the last stage, with Python and uv. The forager keeps HOME and uv's files in its data directory.
FROM python:${PYTHON}-slim-bookworm AS python
COPY --from=uv /uv /uvx /usr/local/bin/
COPY --from=build /packages/antfarm/usr/bin/antfarm /usr/bin/
COPY --from=build /packages/antfarm/usr/share/doc/antfarm /usr/share/doc/antfarm
RUN useradd --uid 10001 --no-create-home --home-dir /var/lib/antfarm --shell /usr/sbin/nologin antfarm \
    && install -d -m 1777 /var/lib/antfarm /srv/antfarm
USER 10001:10001
VOLUME /var/lib/antfarm
ENTRYPOINT ["antfarm"]
CMD ["--help"]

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
