/** Detects a change to a copy of the configuration, which the coordinator's response to a reload does not reveal. */
import { isDeepStrictEqual } from 'node:util';
import { type CoordinatorClient } from '@secagg/client';
import { DEFAULT_TASKS, type FieldOptions, SecaggError, withoutNulls } from '@secagg/schema';
import { buildWatchKeys } from '@secagg/schema/internal';
import { type WatchSettings } from '../watch/fleet-watch';

export interface ConfiguredCatalogue {
  readonly cluster: string;
  readonly models?: readonly string[];
  readonly tasks?: readonly string[];
  readonly keys?: readonly string[];
  readonly fields?: FieldOptions;
  readonly watch?: WatchSettings;
}

/** Returns false if the coordinator serves no catalogue. A catalogue does not show the schedule or the privacy plan. */
export async function servesOtherCatalogue(
  client: CoordinatorClient,
  configured: ConfiguredCatalogue & { readonly vector?: { readonly length: number } },
): Promise<boolean> {
  const entry = withoutNulls(configured, 2) as typeof configured;
  const { cluster, models = [], tasks = DEFAULT_TASKS, keys = [], fields, watch, vector } = entry;
  const served = await client.catalogue(cluster, { attempts: 1 }).catch((error: unknown) => {
    if (!(error instanceof SecaggError)) throw error;
  });
  if (!served) return false;
  if (vector) return served.vector?.length !== vector.length;
  if (fields?.quality && !served.fields.some(({ name }) => name === 'quality')) return true;
  const expected = [
    ...keys,
    ...models.flatMap((model) => tasks.map((task) => `${model}:${task}`)),
    ...(watch ? buildWatchKeys(watch.models, watch.judge) : []),
  ];
  return !isDeepStrictEqual(new Set(served.keys), new Set(expected));
}
