/** Detects a change to a copy of the configuration, which the coordinator's response to a reload does not reveal. */
import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type CoordinatorClient } from '@secagg/client';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { SecaggError, type VectorShape } from '@secagg/schema';
import { withoutNulls } from '@secagg/schema/internal/input';
import { DEFAULT_TASKS } from '@secagg/schema/internal/layout/round-defaults';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { readJson } from '../../base/files';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { CommandError } from '../../base/output';
import { hasPairs } from '../policy/pair-cluster';
import { findSignedCluster } from '../policy/configured-terms';
import { type WatchSettings, listWatchKeys } from '../policy/fleet-watch';

export interface ConfiguredCatalogue {
  readonly cluster: string;
  readonly models?: readonly string[];
  readonly tasks?: readonly string[];
  readonly keys?: readonly string[];
  readonly watch?: WatchSettings;
  readonly vector?: VectorShape;
}

/** Returns false if the coordinator serves no catalogue. A catalogue does not show the schedule or the privacy plan. */
async function servesOtherCatalogue(
  client: CoordinatorClient,
  configured: ConfiguredCatalogue,
  signsPairs: boolean,
): Promise<boolean> {
  const entry = withoutNulls(configured, 2) as typeof configured;
  const { cluster, models = [], tasks = DEFAULT_TASKS, keys = [], watch, vector } = entry;
  const served = await client.catalogue(cluster, { attempts: 1 }).catch((error: unknown) => {
    if (!(error instanceof SecaggError)) throw error;
  });
  if (!served) return false;
  if (vector) return served.vector?.length !== vector.length;
  if (signsPairs) return !isDeepStrictEqual(new Set(served.keys.filter(isWatchKey)), new Set(listWatchKeys(watch)));
  const expected = [
    ...keys,
    ...models.flatMap((model) => tasks.map((task) => `${model}:${task}`)),
    ...listWatchKeys(watch),
  ];
  return !isDeepStrictEqual(new Set(served.keys), new Set(expected));
}

/** Another replica may respond before it has adopted the change. */
const CHECK_DELAYS_MS = [0, 200, 800, 2000];

/** @throws CommandError if the coordinator does not serve the catalogues in the file */
export async function checkServed(
  client: CoordinatorClient,
  directory: FleetDirectory,
  path: string,
  clusters: readonly ConfiguredCatalogue[],
): Promise<void> {
  const differs = (entry: ConfiguredCatalogue): Promise<boolean> =>
    servesOtherCatalogue(client, entry, hasPairs(findSignedCluster(directory, entry.cluster)));
  for (const delayMs of CHECK_DELAYS_MS) {
    await pause(delayMs);
    if (!(await Promise.all(clusters.map(differs))).includes(true)) return;
  }
  throw new CommandError(
    `the change is not active: it is saved in ${path}, but the coordinator serves a different catalogue; run the ` +
      'command on the machine of each replica, and pass the file that the replica reads with --config',
  );
}

/** Warns if the catalogue cannot confirm a change, and the file appears to be an unused copy. */
export function warnAboutUnconfirmed(
  path: string,
  before: readonly ConfiguredCatalogue[],
  after: readonly ConfiguredCatalogue[],
): string[] {
  const listVisible = ({ keys, models, tasks, watch, vector }: ConfiguredCatalogue): unknown[] => [
    keys,
    models,
    tasks,
    watch,
    vector?.length,
  ];
  if (!isDeepStrictEqual(before.map(listVisible), after.map(listVisible)) || isDeepStrictEqual(before, after))
    return [];
  const { dataDir, databaseUrl } = readJson(path) as { dataDir?: string; databaseUrl?: string };
  if (!dataDir || databaseUrl || existsSync(resolve(dirname(path), dataDir))) return [];
  return [
    `cannot confirm the change: the dataDir of ${path} does not exist, so the coordinator may read another file; ` +
      'in that case, repeat the command on its machine with --config. If it reads this file, and gets DATABASE_URL ' +
      'or SECAGG_DATA_DIR from its environment, the change is active',
  ];
}
