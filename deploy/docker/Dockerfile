# syntax=docker/dockerfile:1
# Builds one image per service, and one for the CLI. The targets are coordinator, router-node, parent and secagg.
# To build the images and push them to your registry, see docs/reference/deploy.md, "In containers".

# To use a mirror or another Debian-based image with Node.js and npm, pass --build-arg BASE_IMAGE=NAME.
ARG BASE_IMAGE=node:26.15.1-bookworm-slim

# Dependabot reads only FROM lines, so this unused stage repeats the image. If it updates this line, update the ARG too.
FROM node:26.15.1-bookworm-slim AS dependabot

FROM ${BASE_IMAGE} AS build
WORKDIR /src
COPY package.json package-lock.json ./
# `npm ci` runs the `prepare` script of package.json.
COPY tools/prepare.mjs ./tools/
COPY tools/build/omit-test-packages.mjs tools/build/bundled-packages.mjs ./tools/build/
# Both secrets are optional: `npmrc` configures npm, and `ca` contains additional CA certificates in PEM format.
RUN --mount=type=secret,id=npmrc,target=/root/.npmrc --mount=type=secret,id=ca \
  if [ -f /run/secrets/ca ]; then export NODE_EXTRA_CA_CERTS=/run/secrets/ca; fi \
  && node tools/build/omit-test-packages.mjs && npm ci --no-audit --no-fund
COPY . .
# Every image contains the whole `secagg` package. The main.js symlink selects the entry point.
# `npm install` links the libraries, which were missing during `npm ci`, and `npm prune` removes those links again.
# The image can load only native binaries for Node.js, glibc and its own architecture, so remove the others.
RUN --mount=type=secret,id=npmrc,target=/root/.npmrc --mount=type=secret,id=ca \
  if [ -f /run/secrets/ca ]; then export NODE_EXTRA_CA_CERTS=/run/secrets/ca; fi \
  && node tools/build/omit-test-packages.mjs && npm install --offline --no-audit --no-fund \
  && node tools/run.mjs workspace:programs \
  && npm pkg delete workspaces && npm prune --omit=dev --no-audit --no-fund \
  && find node_modules -type f -path '*/prebuilds/*' ! -path "*/linux-$(node -p process.arch)/*.node" -delete \
  && chmod 0755 dist/tools/cli/main.js \
  && find dist -name '*.map' -delete \
  && for program in apps/coordinator apps/router-node apps/parent tools/cli; do \
       mkdir -p "/main/$program" && ln -s "/app/dist/$program/main.js" "/main/$program/main.js" || exit 1; \
     done

# The code is owned by root. The service user can write only to the data directory, so a read-only root works.
# Group 0 can also write there, because a platform that chooses the UID runs the container in that group.
FROM ${BASE_IMAGE} AS runtime
RUN groupadd --gid 10001 secagg \
  && useradd --uid 10001 --gid 10001 --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin secagg \
  && install -d -o 10001 -g 0 -m 0770 /var/lib/secagg \
  && ln -s /app/dist/tools/cli/main.js /usr/local/bin/secagg
# The release workflow adds labels for the version, the commit and the repository.
LABEL org.opencontainers.image.licenses="Apache-2.0"
ENV NODE_ENV=production
WORKDIR /app
COPY --from=build /src/package.json /src/LICENSE ./
COPY --from=build /src/node_modules ./node_modules
COPY --from=build /src/dist ./dist
COPY --from=build /src/deploy/litellm/secagg_router.py ./deploy/litellm/
USER 10001:10001

FROM runtime AS service
ENV SECAGG_HOST=:: SECAGG_DATA_DIR=/var/lib/secagg
VOLUME /var/lib/secagg
# This only checks liveness. To monitor whether the service can participate in rounds, use /readyz.
# The request has its own agent, because the default agent can use HTTP_PROXY.
HEALTHCHECK --interval=30s --timeout=5s --start-period=60s \
  CMD ["node", "-e", "http.get(`http://127.0.0.1:${process.env.SECAGG_MONITOR_PORT}/healthz`, { agent: new http.Agent() }, ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1)).on('error', () => process.exit(1))"]
ENTRYPOINT ["node", "main.js"]

FROM service AS coordinator
LABEL org.opencontainers.image.title="Secagg coordinator" \
  org.opencontainers.image.description="Runs the rounds that securely aggregate LLM routers' reward signals"
ENV SECAGG_PORT=8400 SECAGG_MONITOR_PORT=9400
EXPOSE 8400 9400
# The mount point of the daily backups. A new volume inherits its owner.
USER 0
RUN install -d -o 10001 -g 0 -m 0770 /var/lib/secagg-backup
USER 10001:10001
COPY --from=build /main/apps/coordinator ./

FROM service AS router-node
LABEL org.opencontainers.image.title="Secagg router node" \
  org.opencontainers.image.description="Encrypts an LLM router's reward signals, and verifies the fleet's results"
ENV SECAGG_PORT=8500 SECAGG_MONITOR_PORT=9500
EXPOSE 8500 9500
COPY --from=build /main/apps/router-node ./

FROM service AS parent
LABEL org.opencontainers.image.title="Secagg parent" \
  org.opencontainers.image.description="Combines the results of several cohorts"
ENV SECAGG_PORT=8600 SECAGG_MONITOR_PORT=9600
EXPOSE 8600 9600
COPY --from=build /main/apps/parent ./

FROM runtime AS secagg
LABEL org.opencontainers.image.title="Secagg CLI" \
  org.opencontainers.image.description="Creates, maintains and inspects a fleet"
# Mount points for the files that the Compose recipe passes to other services. A new volume inherits their owner.
USER 0
RUN install -d -o 10001 -g 0 -m 0770 /export/coordinator /export/invitations \
  && install -d -o 10001 -g 0 -m 0775 /export/prometheus
USER 10001:10001
COPY --from=build /main/tools/cli ./
ENTRYPOINT ["node", "/app/main.js"]
