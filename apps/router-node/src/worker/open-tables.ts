import { wipe } from '@secagg/crypto';
import { createAliases } from '@secagg/gateway-formats/aliases';
import { createStoreKey, systemRandom } from '@secagg/host/identity-file';
import { toDrawRules } from '@secagg/node-feature/pair-draw/draw';
import { type ObservationTables, openObservationTables } from '../store/observations/observation-tables';
import { RankingIds } from '../store/observations/sample/ranking-ids';
import { requesterHash } from '../store/observations/rows/requester-hash';
import { type ObservationStoreOptions } from './messages';

/** Derives the store's keys from the node's secrets and opens the tables. Wipes the previous store key. */
export function openTables(options: ObservationStoreOptions, now: () => number): ObservationTables {
  const { config, identity } = options;
  const storeKey = options.storeKey && createStoreKey(options.storeKey, options.previousStoreKey);
  const sealing = storeKey && { storeKey, router: identity.id, random: systemRandom };
  const tables = openObservationTables({
    ...config,
    hash: requesterHash(identity.secretKey),
    rankingIds: new RankingIds(identity.secretKey),
    sealing,
    drawRules: toDrawRules(config, createAliases(options.aliases).model),
    now,
    onProgress: options.onProgress,
  });
  wipe(options.previousStoreKey);
  return tables;
}
