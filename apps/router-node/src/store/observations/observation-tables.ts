/** Opens `observations.db`, which holds the gateway's reports and records which rounds have claimed them. */
import { join } from 'node:path';
import { type AliasRules } from '@secagg/gateway-formats/aliases';
import { Database } from '@secagg/journal/sqlite';
import { type DrawRules } from '@secagg/node-feature/pair-draw/draw';
import { HOUR_MS } from '../retention-limits';
import { AcceptedBatches } from './links/accepted-batches';
import { ExportedCalls } from './links/exported-calls';
import { AccountTable } from './claims/account-table';
import { Catalogue } from './sample/catalogue';
import { CarriedTotals } from './claims/carried-totals';
import { Claims, type ClaimOutcome } from './claims/claims';
import { ContributedPairs } from './claims/contributed-pairs';
import { Discards } from './sample/discards';
import { ExcludedRequests } from './sample/excluded-requests';
import { LocalSignalTable } from './signals/local-signal';
import { LocalVectorTable } from './signals/local-vector';
import { migrateNames } from './name-migration';
import { observationMigrations, OBSERVATIONS_FILE } from './observation-migrations';
import { ObservationTable } from './rows/observations';
import { PairBuckets } from './sample/pair-buckets';
import { PeriodTable } from './claims/periods';
import { PlaceTable } from './sample/place-table';
import { type RankingIds } from './sample/ranking-ids';
import { Renaming } from './rows/renaming';
import { ReportTally } from './rows/report-tally';
import { ReportedRequests } from './links/reported-requests';
import { type RequesterHash } from './rows/requester-hash';
import { openRowSeal, type RowSealOptions } from './rows/row-seal';
import { Sample, type SampleSettings } from './sample/sample';
import { SharedComparisons } from './sample/shared-comparisons';
import { TrialTable } from './sample/trial';
import { WorkerFeatures } from './worker-features';

export type ObservationTables = ReturnType<typeof openObservationTables>;

interface TablesOptions extends SampleSettings {
  /** With null, the tables exist only in memory. */
  readonly dataDir: string | null;
  readonly cluster?: string;
  readonly observationRetentionHours?: number;
  readonly maxRememberedRequests?: number;
  readonly hash: RequesterHash;
  /** Without it, no report counts as a trial request. */
  readonly rankingIds?: RankingIds;
  /** The key that seals row bodies. Without it, they are stored unencrypted. */
  readonly sealing?: RowSealOptions | undefined;
  /** Replaces the secret random draws, for tests. */
  readonly draw?: () => number;
  /** Without them, no request is drawn for a shared comparison. */
  readonly drawRules?: DrawRules | undefined;
  readonly now?: () => number;
  readonly groupAccess?: boolean;
  readonly onProgress?: ((text: string) => void) | undefined;
}

/** @throws HostFault if the database is sealed under another key */
export function openObservationTables({ dataDir, cluster = '', hash, groupAccess, ...options }: TablesOptions) {
  const database =
    dataDir === null
      ? Database.openInMemory(observationMigrations)
      : Database.open(join(dataDir, OBSERVATIONS_FILE), observationMigrations, { groupAccess });
  try {
    const sealed = openRowSeal(database, options.sealing);
    migrateNames(database, options.onProgress);
    const buckets = new PairBuckets(database);
    const tally = new ReportTally(database, buckets);
    const observations = new ObservationTable(database, hash, tally, sealed, options.draw);
    const periods = new PeriodTable(database, options.now);
    const catalogue = new Catalogue(database, cluster);
    const account = new AccountTable(database, sealed, periods);
    const discards = new Discards(database, { observations, buckets, periods, account });
    const places = new PlaceTable(database);
    const trial = new TrialTable(database, periods, options.rankingIds);
    const features = new WorkerFeatures();
    const localSignal = new LocalSignalTable(
      database,
      sealed,
      {
        cluster,
        retentionMs: (options.observationRetentionHours ?? 168) * HOUR_MS,
      },
      periods,
    );
    const localVector = new LocalVectorTable(database, sealed, cluster);
    const excluded = new ExcludedRequests(database, observations);
    const requests = new ReportedRequests(
      database,
      observations,
      hash,
      sealed,
      excluded,
      features,
      options.maxRememberedRequests,
    );
    const { drawRules } = options;
    const pairDraws = new SharedComparisons(database, sealed, { observations, requests, excluded }, drawRules, () =>
      periods.stamp(),
    );
    const contributed = new ContributedPairs(database, sealed);
    const onSettled = (roundKey: string, outcome: ClaimOutcome): void => {
      tally.finishSettlement(roundKey);
      if (outcome === 'unused') {
        contributed.remove(roundKey);
        return periods.settleUnused(roundKey);
      }
      trial.settle(roundKey);
      const drawTerms = periods.settle(roundKey, outcome === 'published');
      if (drawTerms) pairDraws.learnRound(drawTerms);
    };
    const claims = new Claims(
      database,
      observations,
      discards,
      places,
      [localSignal, localVector],
      features,
      onSettled,
    );
    const sample = new Sample(
      database,
      { observations, buckets, catalogue, periods, discards, places, claims },
      options,
    );
    const readTicket = (id: string, model: string) => options.rankingIds?.read(id, model);
    const renameOthers = (getNewKey: (key: string) => string): void => {
      for (const table of [observations.unsampled, localSignal]) table.rename(getNewKey);
      features.notify({ kind: 'renamed', getNewKey });
    };
    return {
      observations,
      localSignal,
      localVector,
      batches: new AcceptedBatches(database, sealed),
      exports: new ExportedCalls(database, hash, periods),
      sample,
      places,
      discards,
      buckets,
      trial,
      excluded,
      pairDraws,
      contributed,
      carried: new CarriedTotals(database, sealed),
      account,
      tally,
      claims,
      periods,
      catalogue,
      requests,
      features,
      shared: { database, seal: sealed, catalogue, readTicket, pairDraws },
      renaming: (rules: AliasRules) =>
        new Renaming(database, { observations, requests, places, sample }, renameOthers, rules),
      transaction: <T>(work: () => T): T => database.transaction(work),
      durably: <T>(name: string, work: () => T): T => database.durably(name, work),
      trackMemory: (save: () => () => void) => database.trackMemory(save),
      checkpoint: () => database.checkpoint(),
      check: () => database.checkWritable(),
      close: () => database.close(),
    };
  } catch (error) {
    database.close();
    throw error;
  }
}
