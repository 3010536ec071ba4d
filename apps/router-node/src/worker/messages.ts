/** Defines the messages between the node's main thread and the observation store's worker thread. */
import { type IngestAnswer, type NameReport } from '@secagg/client';
import { type AliasRules } from '@secagg/gateway-formats/aliases';
import { formatSettings } from '@secagg/gateway-formats/settings';
import { type BodyFormat } from '@secagg/gateway-formats/sources';
import { type UnknownNameCounts } from '@secagg/gateway-formats/unknown-names';
import { type ValueBounds, type ValueNotes } from '@secagg/gateway-formats/value-counts';
import { type SerializedError } from '@secagg/host/threads/errors';
import { type Condition } from '@secagg/conditions/condition';
import { type BuiltContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type OpenRound, type RoundConfig } from '@secagg/schema';
import { type Config } from '../config';
import { type RequestCounts } from './account/request-counts';
import { type Claim } from '../store/observations/claims/claims';
import { type Expiry } from '../store/observations/claims/periods';
import { type Sampling } from '../store/observations/sample/sample';
import { getSampleLimits } from '../store/observations/sample/sample-limits';
import { type TrialCounts } from '../store/observations/sample/trial';
import { type ByFeature } from '../store/observations/worker-features';
import { type NearMatch } from '../conditions/name-conditions';
import { type FailedWrites } from '../conditions/machine-conditions';
import { type RowCounts } from './ingest/row-counts';

export interface Preparation {
  /** The round, which has already been verified. */
  readonly open: OpenRound;
  /** The router's key in the round's roster. It signs the contribution. */
  readonly secretKey: Uint8Array;
  /** When the round was announced to this router. The contribution's header contains this time. */
  readonly seenAtMs: number;
  /** The lowest `after` of a submitted vector that a vector round may use. */
  readonly minVectorAfter?: number | undefined;
}

export interface Prepared extends BuiltContribution {
  /** The exact counts in the contribution, for local warnings only. */
  readonly counts: readonly RequestCounts[];
  readonly observations: number;
  /** The value of {@link StoreStatus.isStoreFull} when the round selected its rows. */
  readonly wasStoreFull: boolean;
  readonly warnings: readonly Condition[];
}

export interface StoreStatus {
  readonly waiting: number;
  readonly taken: number;
  readonly sampling: Sampling;
  /** True if signed pairs without quotas share a full store, which is then a further limit on a round's rows. */
  readonly isStoreFull: boolean;
  readonly trial: TrialCounts;
  /** The number of waiting observations whose model–task pair is not in the latest catalogue. */
  readonly unlisted: number;
  /** The number of unlisted observations discarded since startup. */
  readonly unlistedSkipped: number;
  /** `unmatchedScores` is the part of `scores` that has reached no stored row, and `unknownScores` no known request. */
  readonly rowCounts: RowCounts & { readonly unmatchedScores: number; readonly unknownScores: number };
  /** The calls since start-up that had each unknown finish reason, error type or operation. */
  readonly unknownNames: UnknownNameCounts;
  /** The number of observations that expired before a round used them, counted from startup. */
  readonly expired: number;
  /** The part of `expired` whose model–task pairs were not in the catalogue. */
  readonly unlistedExpired: number;
  /** The requests that have expired while the cluster had periods. */
  readonly expiry: Expiry;
  /** The unlisted model–task pairs with the most waiting observations. Empty until a catalogue is known. */
  readonly missingKeys: Readonly<Record<string, number>>;
  /** The busiest of `missingKeys` that resembles a listed pair. */
  readonly nearMatch?: NearMatch | undefined;
  /** The names under which several models have answered, for which the status must suggest no alias. */
  readonly mixedNames?: readonly string[];
  readonly claims: readonly Claim[];
  readonly failedWrites?: FailedWrites | undefined;
  readonly names: NameCounts;
  /** The conditions that are never logged: problems of tracers, and values that the published sums reveal or omit. */
  readonly notes: readonly Condition[];
  /** Reports if this node's latest published contribution differs grossly from those of the other routers. */
  readonly warnings: readonly Condition[];
}

/** Counts the waiting observations that are and are not in the catalogue. */
export type NameCounts = Pick<NameReport, 'catalogue' | 'listed' | 'unlisted'>;

/** The worker thread parses untrusted input, so it receives only these settings and no URLs with credentials. */
const SETTINGS = [
  ...(Object.keys(formatSettings) as (keyof typeof formatSettings)[]),
  'cluster',
  'compareCandidates',
  'compareMaxUsd',
  'compareTraffic',
  'dataDir',
  'groupAccess',
  'maxObservations',
  'maxRememberedRequests',
  'maxRequestsPerRound',
  'observationRetentionHours',
  'priorAgeLimitHours',
  'priorHalfLifeHours',
  'requestsPerRequester',
  'requestWindowHours',
  'scoresPerPair',
  'severalSenders',
  'shareDailyComparisons',
  'shareDailyRequests',
  'shareMaxPriceUsd',
  'shareModels',
  'signalClusterHash',
  'signalPeriodsDisjoint',
  'signalRateDecimals',
  'signalMeasures',
  'signalMaxLatencyS',
  'signalMaxCostUsdPerToken',
  'standalone',
] as const satisfies readonly (keyof Config)[];
export type ObservationSettings = Pick<Config, (typeof SETTINGS)[number]>;

export const observationSettings = (config: Config): ObservationSettings =>
  Object.fromEntries(SETTINGS.map((name) => [name, config[name]])) as ObservationSettings;

export interface ObservationStoreOptions {
  readonly config: ObservationSettings;
  readonly identity: Identity;
  readonly storeKey?: Uint8Array | undefined;
  readonly previousStoreKey?: Uint8Array | undefined;
  /** Whether the thread may force garbage collections, which needs a V8 flag that applies to the whole process. */
  readonly ownsProcess?: boolean;
  readonly aliases: AliasRules;
  readonly withoutFeatures?: boolean;
  /** Logs the progress of an upgrade. The worker thread sets it, because a message cannot contain a function. */
  readonly onProgress?: (text: string) => void;
}

/** Returns the maximum number of requests that this router contributes to a round without quotas. */
export const getRequestLimit = ({ layout }: RoundConfig, config: Pick<Config, 'maxRequestsPerRound'>): number =>
  Math.min(layout.max_requests_per_router, getSampleLimits(config).maxRequestsPerRound);

export interface IngestStart extends BodyFormat {
  readonly bounds: ValueBounds;
}

export interface IngestStep {
  /** Identifies the request body. The sending thread chooses the id. */
  readonly id: number;
  /** Present only in the first step. */
  readonly start?: IngestStart;
  readonly pieces: readonly Uint8Array[];
  /** Present only in the last step. Reports whether the body was complete or interrupted. */
  readonly end?: 'whole' | 'broken';
}

/** The fields that the store returns for every kind of report. */
export interface IngestState {
  /** The number of reports that have arrived more than a period late since startup. */
  readonly stale: number;
  readonly summaries?: ByFeature;
  /** The features that failed to read a report, or to handle its commit. */
  readonly failures?: readonly string[];
}

export interface IngestProgress extends IngestState {
  /** Notes on the rows that have become durable since the previous step. */
  readonly notes: readonly ValueNotes[];
  /** Present after the body has been read or has failed. Every row counted as accepted is durable. */
  readonly result?: { readonly answer: IngestAnswer; readonly problem?: SerializedError };
}

export interface RawBatch {
  readonly contentType: string;
  readonly body: Uint8Array;
  /** Batches with the same idempotency key are counted only once. */
  readonly idempotencyKey?: string;
  readonly atomic?: boolean;
  readonly bounds: ValueBounds;
}

export interface BatchOutcome extends Pick<IngestState, 'summaries'> {
  readonly answer: IngestAnswer;
  readonly notes: ValueNotes;
  /** True if the batch was accepted earlier under its idempotency key. */
  readonly isReplay?: boolean;
}
