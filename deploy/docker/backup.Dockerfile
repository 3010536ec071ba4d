# Adds the CLI to PostgreSQL's image, whose client tools `secagg backup --postgres` and `secagg restore --postgres` need.
# See docs/reference/deploy.md, "Back up the coordinator".

# The target `secagg` of the other Dockerfile. It has no default, because Secagg publishes no images on Docker Hub.
ARG CLI_IMAGE
# A Debian-based image whose tools are at least as recent as your server.
ARG POSTGRES_IMAGE=postgres:18

FROM ${CLI_IMAGE} AS cli

FROM ${POSTGRES_IMAGE}
COPY --from=cli /usr/local/bin/node /usr/local/bin/
COPY --from=cli /app /app
RUN groupadd --gid 10001 secagg \
  && useradd --uid 10001 --gid 10001 --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin secagg \
  && ln -s /app/dist/tools/cli/main.js /usr/local/bin/secagg \
  && secagg --version && pg_dump --version
ENV NODE_ENV=production
USER 10001:10001
ENTRYPOINT ["secagg"]
