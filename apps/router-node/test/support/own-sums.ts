/** Reads a stopped node's statistics of its own requests, by key. */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createStoreKey } from '@secagg/host/identity-file';
import { addStatistics, noOwnStatistics } from '@secagg/priors';
import { openRoutingTables, type RoutingTables } from './routing-tables';

export interface OwnSums {
  readonly requests: number;
  readonly successes: number;
  /** In seconds, rounded to milliseconds. */
  readonly latency: number;
  /** The number of requests whose cost per token is known. */
  readonly priced: number;
  readonly scored: number;
}

/** @param environment the node's settings */
export function openNodeTables(environment: Readonly<Record<string, string>>): RoutingTables {
  const random = (length: number): Uint8Array => new Uint8Array(randomBytes(length));
  const storeKey = createStoreKey(new Uint8Array(readFileSync(environment.SECAGG_STORE_KEY_FILE)));
  return openRoutingTables({
    dataDir: environment.SECAGG_DATA_DIR,
    hash: (requester) => requester,
    sealing: { storeKey, router: environment.SECAGG_ID, random },
  });
}

export async function ownSums(environment: Readonly<Record<string, string>>): Promise<Record<string, OwnSums>> {
  const tables = openNodeTables(environment);
  const sums = sumsIn(tables);
  tables.close();
  return sums;
}

export function sumsIn({ own }: Pick<RoutingTables, 'own'>): Record<string, OwnSums> {
  const computeSums = (key: string): OwnSums => {
    const { count, successes, latency, quality, cost } = own
      .readBuckets(key)
      .reduce((total, { statistics }) => addStatistics(total, statistics), noOwnStatistics);
    return {
      requests: count,
      successes,
      latency: Math.round(latency.sum * 1e3) / 1e3,
      priced: cost.count,
      scored: quality.count,
    };
  };
  return Object.fromEntries(own.keys().map((key) => [key, computeSums(key)]));
}
