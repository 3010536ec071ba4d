/** Creates the state that the services of the observation store share. */
import { type Aliases, createAliases } from '@secagg/gateway-formats/aliases';
import { Jobs } from '@secagg/host/threads/jobs';
import { type WorkerFeature, type WorkerHost } from '@secagg/node-feature/worker';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type ObservationTables } from '../store/observations/observation-tables';
import { Account } from './account/account';
import { WaitingNames } from './diagnostics/waiting-names';
import { ReportWriter } from './ingest/report-writer';
import { type WaitingSample } from './ingest/waiting-sample';
import { type ObservationSettings, type ObservationStoreOptions } from './messages';
import { openTables } from './open-tables';
import { VerifiedRounds } from './rounds/verified-rounds';

export type OpenFeatures = (host: WorkerHost, config: ObservationSettings) => Record<string, WorkerFeature>;

export interface StoreParts {
  readonly options: ObservationStoreOptions;
  readonly now: () => number;
  readonly tables: ObservationTables;
  /** The queue that orders the work of all services. */
  readonly jobs: Jobs;
  readonly aliases: Aliases;
  readonly writer: ReportWriter;
  readonly sample: WaitingSample;
  readonly verified: VerifiedRounds;
  readonly waitingNames: WaitingNames;
  readonly account: Account;
  /** The observations that exceeded their retention since startup, and those of them that had unlisted keys. */
  readonly expired: { all: number; unlisted: number };
}

export function openStoreParts(
  options: ObservationStoreOptions,
  openFeatures: OpenFeatures | undefined,
  now: () => number,
): StoreParts {
  const { config } = options;
  const tables = openTables(options, now);
  const jobs = new Jobs();
  const aliases = createAliases(options.aliases);
  const verified = new VerifiedRounds();
  const host: WorkerHost = {
    ...tables.shared,
    listRounds: () => verified,
    readContribution: ({ cluster, round, layout }) => tables.contributed.getVector(roundKey(cluster, round), layout),
  };
  if (openFeatures) tables.features.add(openFeatures(host, config));
  const writer = new ReportWriter(tables, jobs, () => tables.periods.stamp());
  const { sample } = writer.rows;
  const waitingNames = new WaitingNames(tables);
  const account = new Account(tables, { names: waitingNames, verified, aliases, router: options.identity.id, now });
  const expired = { all: 0, unlisted: 0 };
  return { options, now, tables, jobs, aliases, writer, sample, verified, waitingNames, account, expired };
}
