/** Runs a node's store with both comparison features in the test's thread, and reveals each round's vector. */
import { type AliasRules, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { type ReportSource } from '@secagg/gateway-formats/sources';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { openSharing, type SharingCounts, type SharingSummary } from '@secagg/node-comparison/sharing/worker';
import { type LoggedCall, openComparison } from '@secagg/node-comparison/worker';
import { type StoreEvent } from '@secagg/node-feature/worker';
import { type DrawOutcome } from '@secagg/node-feature/pair-draw/ledger';
import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { LocalFleet, type LocalFleetOptions } from '@secagg/protocol/internal/local/local-fleet';
import { random } from '@secagg/test-support/random';
import { getKeyFields } from '@secagg/schema/internal/layout/fields';
import { createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { type ClaimOutcome } from '../../src/store/observations/claims/claims';
import { type ObservationSettings } from '../../src/worker/messages';
import { type ObservationStore, openObservationStore } from '../../src/worker/observation-store';
import { type OpenFeatures } from '../../src/worker/store-parts';

export const [PAIR] = buildWatchKeys(['better', 'usual']);
export const ORDINARY = 'usual:general';
const START_MS = Date.UTC(2026, 0, 1, 12);

const SETTINGS = {
  compareMaxUsd: 100,
  compareTraffic: ['all'],
  shareModels: ['usual', 'better'],
  shareDailyRequests: 4000,
  shareDailyComparisons: 50,
  shareMaxPriceUsd: 0.5,
  groupAccess: false,
  cluster: 'ab' as never,
  maxRememberedRequests: 500_000,
  observationRetentionHours: 168,
  countRateLimits: true,
  defaultTask: 'general',
  foundTasks: [],
  taskAttribute: 'task',
  requestWindowHours: 24,
  priorAgeLimitHours: 168,
  priorHalfLifeHours: 72,
} satisfies Partial<ObservationSettings>;

interface PairOptions {
  /** Defaults to `usual`. */
  readonly models?: readonly string[];
  readonly tasks?: readonly string[];
  readonly measures?: readonly string[];
  /** Defaults to `signals`, with which rounds also use observations, and every field is linear. */
  readonly input?: SignedLayout['input'];
  readonly periodMs?: number | undefined;
}

export class SharingStore {
  nowMs = START_MS;
  service!: ObservationStore;
  readonly identity: LocalFleet['routers'][number]['identity'];
  private readonly fleet: LocalFleet;
  private vector: Float64Array | undefined;
  /** The terms that the store receives whenever it opens. */
  private terms: { readonly layout: SignedLayout; readonly periodMs: number | undefined } | undefined;

  constructor(
    private readonly dataDir: string,
    cluster: LocalFleetOptions['cluster'] = {},
    private readonly storeKey?: Uint8Array,
  ) {
    this.fleet = new LocalFleet({
      routers: 3,
      policy: { protocol_versions: [1, 2, 3, 4] },
      cluster,
      committee: { size: 1, threshold: 1 },
      random,
      nowMs: START_MS,
    });
    this.identity = this.fleet.routers[0].identity;
    this.fleet.startEpoch(START_MS);
  }

  /** Creates a store that follows a policy with signed pairs, but without proofs or quotas. */
  static withPairs(dataDir: string, options: PairOptions = {}): SharingStore {
    const { models = ['usual'], tasks, measures, input = 'signals', periodMs } = options;
    const pairs = { models, tasks, maxRequests: 10_000, proofs: false };
    const layout = createSignedLayout({ input, measures, pairs });
    const periods = periodMs === undefined ? {} : { periods: { min_ms: periodMs } };
    const store = new SharingStore(dataDir, { layout, privacy_units: ['request'], ...periods });
    store.terms = { layout, periodMs };
    return store;
  }

  async open(change: Partial<ObservationSettings> = {}, aliases: AliasRules = NO_ALIASES): Promise<void> {
    const apply = (event: StoreEvent): void => {
      if (event.kind === 'contributed') this.vector = event.vector;
    };
    const features: OpenFeatures = (host, config) => ({
      comparison: openComparison(host, config),
      sharing: openSharing(host, config),
      observer: { apply },
    });
    const config = { ...SETTINGS, dataDir: this.dataDir, ...change };
    this.service = await openObservationStore(
      { config, identity: this.identity, aliases, storeKey: this.storeKey && Uint8Array.from(this.storeKey) },
      features,
      () => this.nowMs,
    );
    if (!this.terms) return;
    const { layout, periodMs: minMs } = this.terms;
    await this.service.setSignedPairs(layout.pairs);
    if (minMs !== undefined) await this.service.setPeriodTerms({ minMs, layout, tasks: layout.pairs?.tasks });
  }

  async restart(...options: Parameters<SharingStore['open']>): Promise<void> {
    await this.service.close();
    await this.open(...options);
  }

  /** Call this before a round if the clock has passed the end of the epoch. */
  startEpoch(): void {
    this.fleet.startEpoch(this.nowMs);
  }

  async report(body: object, source: ReportSource = 'litellm') {
    const start = { source, format: 'json', bounds: DEFAULT_BOUNDS } as const;
    const pieces = [Buffer.from(JSON.stringify(body))];
    const { summaries, result } = await this.service.ingest({ id: 1, start, pieces, end: 'whole' });
    const { sharing, comparison } = summaries as { sharing: SharingSummary; comparison: LoggedCall[] };
    return { ...sharing, calls: comparison, ...result! };
  }

  readonly jobs = {
    describe: () => this.service.runFeatureJob(['sharing', 'describe', undefined]) as Promise<SharingCounts>,
    settle: (result: { id: number; outcome: DrawOutcome }) =>
      this.service.runFeatureJob(['sharing', 'settle', result]) as Promise<SharingCounts>,
  };

  /** Returns the sums of each key that has rows, in natural units. */
  async runRound(change: Partial<RoundPlan> = {}, outcome: ClaimOutcome = 'published') {
    const plan: Omit<RoundPlan, 'cluster' | 'round'> = {
      keys: [PAIR],
      fields: [],
      maxRequestsPerRouter: 10_000,
      minParticipantsPerGroup: 2,
      maxParticipants: 3,
      privacy: { unit: 'request', rho: 0.01, assumedColluders: 1, deltaInverse: 1_000_000 },
      sendDelayMs: 0,
      durationMs: 1000,
      ...change,
    };
    const { key: roundKey } = this.fleet.announce(plan, plan.startMs === undefined ? START_MS : this.nowMs);
    const { announcement, epoch, config } = (this.fleet.coordinator.state.rounds.get(roundKey) as RoundState).verified;
    this.fleet.coordinator.state.rounds.delete(roundKey);
    const open = { announcement, epoch_certificate: epoch.certificate };
    await this.service.prepare({ open, secretKey: this.identity.secretKey, seenAtMs: 0 });
    await this.service.settleClaim({ roundKey, outcome });

    const { keys } = config.layout;
    const sums: Record<string, Record<string, number>> = {};
    keys.forEach((key, k) => {
      const fields = getKeyFields(config.layout.fields, key);
      const units = this.vector?.subarray(k * fields.length, (k + 1) * fields.length);
      if (!units?.some((value) => value !== 0)) return;
      const centred = new Map<string, number>(fields.map(({ name, scale }, f) => [name, units[f] / scale]));
      sums[key] = {};
      for (const { name, centre_units: centre, scale } of fields) {
        const count = centred.get(`${name}_samples`) ?? centred.get('samples')!;
        sums[key][name] = Math.round(1e6 * (centred.get(name)! + (count * centre) / scale)) / 1e6;
      }
    });
    this.vector = undefined;
    return sums;
  }
}
