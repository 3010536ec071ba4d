# syntax=docker/dockerfile:1
# Builds one image per service, and one for the CLI. The targets are coordinator, router-node, parent and secagg.
# To build the images and push them to your registry, see docs/reference/deploy.md, "In containers".

# To use a mirror or another Debian-based image with Node.js and npm, pass --build-arg BASE_IMAGE=NAME.
ARG BASE_IMAGE=node:24.21.0-bookworm-slim

FROM ${BASE_IMAGE} AS build
WORKDIR /src
COPY package.json package-lock.json ./
# `npm ci` runs the `prepare` script of package.json.
COPY tools/prepare.mjs ./tools/
COPY tools/build/omit-test-packages.mjs ./tools/build/
RUN node tools/build/omit-test-packages.mjs && npm ci --no-audit --no-fund
COPY . .
# Every image contains the whole `secagg` package. The main.js symlink selects the entry point.
# Remove libsodium's prebuilt binaries for non-Linux platforms, which saves 20 MB.
RUN node tools/run.mjs workspace:programs \
  && npm prune --omit=dev --no-audit --no-fund \
  && rm -rf node_modules/sodium-native/prebuilds/[!l]* \
  && find dist -name '*.map' -delete \
  && for program in apps/coordinator apps/router-node apps/parent tools/cli; do \
       mkdir -p "/main/$program" && ln -s "/app/dist/$program/main.js" "/main/$program/main.js" || exit 1; \
     done

# The code is owned by root. The service user can write only to the data directory, so a read-only root works.
# Group 0 can also write there, because a platform that chooses the UID runs the container in that group.
FROM ${BASE_IMAGE} AS runtime
RUN groupadd --gid 10001 secagg \
  && useradd --uid 10001 --gid 10001 --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin secagg \
  && install -d -o 10001 -g 0 -m 0770 /var/lib/secagg
ENV NODE_ENV=production
WORKDIR /app
COPY --from=build /src/package.json ./
COPY --from=build /src/node_modules ./node_modules
COPY --from=build /src/dist ./dist
COPY --from=build /src/deploy/litellm/secagg_router.py ./deploy/litellm/
USER 10001:10001

FROM runtime AS service
ENV SECAGG_HOST=:: SECAGG_DATA_DIR=/var/lib/secagg
VOLUME /var/lib/secagg
# This only checks liveness. To monitor whether the service can participate in rounds, use /readyz.
HEALTHCHECK --interval=30s --timeout=5s --start-period=60s \
  CMD ["node", "-e", "fetch(`http://127.0.0.1:${process.env.SECAGG_MONITOR_PORT}/healthz`).then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))"]
ENTRYPOINT ["node", "main.js"]

FROM service AS coordinator
ENV SECAGG_PORT=8400 SECAGG_MONITOR_PORT=9400
EXPOSE 8400 9400
COPY --from=build /main/apps/coordinator ./

FROM service AS router-node
ENV SECAGG_PORT=8500 SECAGG_MONITOR_PORT=9500
EXPOSE 8500 9500
COPY --from=build /main/apps/router-node ./

FROM service AS parent
ENV SECAGG_PORT=8600 SECAGG_MONITOR_PORT=9600
EXPOSE 8600 9600
COPY --from=build /main/apps/parent ./

FROM runtime AS secagg
# Mount points for the files that the Compose trial passes to other services. A new volume inherits their owner.
USER 0
RUN install -d -o 10001 -g 0 -m 0770 /export/coordinator /export/invitations \
  && install -d -o 10001 -g 0 -m 0775 /export/prometheus
USER 10001:10001
COPY --from=build /main/tools/cli ./
ENTRYPOINT ["node", "/app/main.js"]
