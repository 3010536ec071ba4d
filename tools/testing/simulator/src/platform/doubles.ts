/** Patches service modules at build time so that the simulator can observe the services. */
import { readFileSync } from 'node:fs';
import { type Plugin, type PluginBuild } from 'esbuild';

export const hooks: Plugin = {
  name: 'hooks of the simulator',
  setup(build) {
    // Let the simulator kill the process at crash points.
    build.onLoad({ filter: /libs\/host\/src\/failpoint\.ts$/ }, () => ({
      contents: `export { failpoint } from 'simulator/hooks'; export const enableFailpoints = () => undefined;`,
      loader: 'ts',
    }));
    // Report phase transitions for coverage.
    change(
      build,
      'libs/protocol/src/core/role.ts',
      'if (transitions[from].includes(to)) return;',
      (check) => `moved(transitions, from, to);\n${check}`,
      `import { moved } from 'simulator/hooks';\n`,
    );
    // Let a malicious member falsify its report.
    change(
      build,
      'libs/protocol/src/core/member/vote.ts',
      'signDocument(reportMessage, round.config.fleet, body,',
      () => 'signDocument(reportMessage, round.config.fleet, filterReport(body, opened),',
      `import { filterReport } from 'simulator/hooks';\n`,
    );
    // Enlarge the cache, because all parties share one process and each rereads the fleet documents on startup.
    change(build, 'libs/protocol/src/core/fleet/fleet-view.ts', 'KNOWN_VIEWS = 3;', () => 'KNOWN_VIEWS = 64;');
    // The simulation never requests priors, so compute them less often and with less precision.
    change(build, 'apps/router-node/src/beliefs/prior-cache.ts', 'SETTLE_MS = 2_000;', () => 'SETTLE_MS = 60_000;');
    change(build, 'libs/priors/src/special.ts', 'NODES = 64;', () => 'NODES = 8;');
  },
};

/**
 * Scales down retention for soak tests. Time limits shrink so that a day passes in one minute, and count limits shrink
 * in proportion to the number of rounds.
 */
const SHORT_LIFE: readonly (readonly [file: string, find: string, replace: string])[] = [
  ['libs/dp-noise/src/ledger/state.ts', 'DAY_MS = 86_400_000;', 'DAY_MS = 60_000;'],
  ['apps/coordinator/src/config.ts', 'recordRetentionMs: count(DAY_MS,', 'recordRetentionMs: count(1,'],
  ['apps/coordinator/src/routes/operator-requests.ts', 'TOLERANCE_MS = 86_400_000;', 'TOLERANCE_MS = 600_000;'],
  ['apps/coordinator/src/rounds/release-rounds.ts', 'TRUST_MS = 600_000;', 'TRUST_MS = 20_000;'],
  ['apps/coordinator/src/store/journal-log.ts', 'KEPT_RELEASES = 1000;', 'KEPT_RELEASES = 30;'],
  ['apps/router-node/src/rounds/retention.ts', 'INTERVAL_MS = 600_000;', 'INTERVAL_MS = 60_000;'],
  ['apps/router-node/src/store/expiry.ts', 'HOUR_MS = 3_600_000;', 'HOUR_MS = 2500;'],
  ['apps/router-node/src/observations/observation-service.ts', 'HOUR_MS = 3_600_000;', 'HOUR_MS = 2500;'],
  ['apps/router-node/src/store/own-requests.ts', 'MAX_PARTS = 512;', 'MAX_PARTS = 30;'],
  ['apps/router-node/src/store/round-history.ts', 'MAX_ROUNDS = 256;', 'MAX_ROUNDS = 30;'],
  ['apps/router-node/src/store/round-history.ts', 'DAY_MS = 86_400_000;', 'DAY_MS = 60_000;'],
  ['apps/router-node/src/store/budget-history.ts', 'DAY_MS = 86_400_000;', 'DAY_MS = 60_000;'],
  ['apps/router-node/src/store/decided-rounds.ts', 'KEPT = 1000;', 'KEPT = 30;'],
  ['apps/router-node/src/store/evidence.ts', 'KEPT = 1000;', 'KEPT = 30;'],
];

/** Patches the services so that months of retention pass in a few hours. */
export const shortLife: Plugin = {
  name: 'short life',
  setup(build) {
    for (const file of new Set(SHORT_LIFE.map(([path]) => path)))
      rewrite(build, file, (source) =>
        SHORT_LIFE.filter(([path]) => path === file).reduce(
          (text, [, find, replace]) => replaceFragment(file, text, find, replace),
          source,
        ),
      );
  },
};

/** Replaces a source fragment in a module, and fails the build if the fragment is missing. */
function change(build: PluginBuild, file: string, find: string, replace: (found: string) => string, before = ''): void {
  rewrite(build, file, (source) => before + replaceFragment(file, source, find, replace(find)));
}

function rewrite(build: PluginBuild, file: string, act: (source: string) => string): void {
  build.onLoad({ filter: new RegExp(`${file.replaceAll('.', '\\.')}$`) }, ({ path }) => ({
    contents: act(readFileSync(path, 'utf8')),
    loader: 'ts',
  }));
}

function replaceFragment(file: string, source: string, find: string, replace: string): string {
  if (!source.includes(find)) throw new Error(`cannot patch ${file}: source fragment not found: ${find}`);
  return source.replace(find, () => replace);
}
