/** The comparison feature on the store's thread: it samples the gateway's log, and stores the advisor's state. */
import { TESTED_SHARE } from '@secagg/comparison/advisor';
import { serializeLostState } from '@secagg/comparison/advisor-state';
import { MAX_REQUEST_BYTES } from '@secagg/comparison/chat';
import {
  isAllowed,
  isExcerpt,
  isOrdinaryCall,
  type LoggedBill,
  readBill,
  readCaller,
  readSample,
  toFields,
} from '@secagg/comparison/logged-call';
import { serializeSample } from '@secagg/comparison/sample-json';
import { type SkipReason } from '@secagg/comparison/skip-reasons';
import { classifyError } from '@secagg/gateway-formats/error-kinds';
import { readError } from '@secagg/gateway-formats/litellm';
import { epochSeconds } from '@secagg/gateway-formats/timestamps';
import { type RawReport, type SettledRow, type WorkerFeature, type WorkerHost } from '@secagg/node-feature/worker';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { POOL_BYTES } from './sample-pool';
import { type ComparisonSettings } from './settings';

/** Tests cannot use samples faster than this, so a busy gateway's other samples would only occupy memory. */
const SAMPLED_CHARACTERS_PER_MS = 32;
const MAX_REMEMBERED_IDS = 10_000;
const MAX_CLOCK_SKEW_MS = MINUTE_MS;
const INTERNAL_CALLS: ReadonlySet<string> = new Set(['comparison_call', 'health_check', 'judge_call']);

export interface LoggedCall {
  readonly skip?: SkipReason;
  /** Absent if the call does not count towards the bill. */
  readonly bill?: LoggedBill & { readonly calledAtMs: number };
  /** Present if the caller is not allowed. */
  readonly excludedBill?: LoggedBill | undefined;
  /** A `Sample` as JSON, whose size is easy to limit. */
  readonly sample?: { readonly json: string; readonly caller: string };
  /** Present if the call failed through the fault of its model. */
  readonly error?: { readonly model: string; readonly caller: string };
}

interface Note {
  readonly call: LoggedCall;
  readonly endedAtMs: number;
}

type Payload = ReturnType<typeof toFields>;

export type ComparisonJobs = ReturnType<typeof createJobs>;

export function openComparison(
  host: WorkerHost,
  {
    compareTraffic: traffic,
    compareCandidates,
    compareMaxUsd,
  }: Pick<ComparisonSettings, 'compareTraffic' | 'compareCandidates' | 'compareMaxUsd'>,
): WorkerFeature<Note, LoggedCall[]> {
  if (!traffic || !compareCandidates) return {};
  const sampler = new LogSampler(traffic);
  return {
    jobs: createJobs(host),
    readReport: (report) => sampler.read(report),
    summarise: (rows) => sampler.settle(rows),
    apply: ({ kind }) => {
      if (kind !== 'cleared') return;
      // Backups exclude the spending, and a restore must not renew the cap.
      const sealed = host.seal.seal(serializeLostState(compareMaxUsd, Date.now()), 'comparison_state', 1);
      host.database.run('INSERT OR IGNORE INTO comparison_state (id, body) VALUES (1, ?)', sealed);
    },
  };
}

const createJobs = ({ database, seal }: WorkerHost) => ({
  loadState(): string | undefined {
    const row = database.get('SELECT body FROM comparison_state WHERE id = 1');
    return row && seal.open(row[0], 'comparison_state', 1);
  },
  saveState(state: string): void {
    const sealed = seal.seal(state, 'comparison_state', 1);
    database.transaction(() =>
      database.run('INSERT OR REPLACE INTO comparison_state (id, body) VALUES (1, ?)', sealed),
    );
  },
});

function isModelError(payload: Payload): boolean {
  const error = readError(payload);
  return (
    error !== undefined && classifyError(error, { countRateLimits: false }).cause === 'error' && isOrdinaryCall(payload)
  );
}

class LogSampler {
  private lastSampledCaller: string | undefined;
  private credit = { characters: POOL_BYTES, atMs: performance.now() };
  /** Whether a hook or a tracer also reports calls. The store then calls a log row a duplicate although it is new. */
  private hasOtherReporter = false;
  /** The end of each recently logged call, by its id. */
  private readonly recentCalls = new Map<string, number>();
  /** A call that ended by this time may have been counted although it is not among the recent calls. */
  private forgottenUntilMs = Date.now();

  constructor(private readonly traffic: readonly string[]) {}

  read({ source, value, row }: RawReport): Note | undefined {
    const payload = toFields(value);
    if (row.kind === 'score' || (row.kind === 'skip' && INTERNAL_CALLS.has(row.reason))) return undefined;
    if (source !== 'litellm' || isExcerpt(payload)) {
      this.hasOtherReporter = true;
      return undefined;
    }
    return { call: this.readCall(payload, row), endedAtMs: 1000 * (epochSeconds(payload.endTime) ?? 0) };
  }

  settle(rows: readonly SettledRow<Note>[]): LoggedCall[] {
    return rows
      .filter(({ note }) => note)
      .map((row) => (this.isRepeated(row) ? { skip: 'duplicate' } : row.note!.call));
  }

  private readCall(payload: Payload, row: RawReport['row']): LoggedCall {
    if (!isAllowed(payload, this.traffic))
      return { skip: 'not_allowed', excludedBill: row.kind === 'skip' ? undefined : readBill(payload) };
    const sample = readSample(payload);
    const caller = readCaller(payload);
    if (row.kind !== 'skip' && isModelError(payload))
      return { skip: 'failed', error: { model: readBill(payload).model, caller } };
    if (row.kind === 'skip' || sample === 'failed' || sample === 'mock_response')
      return { skip: typeof sample === 'string' ? sample : 'failed' };
    const bill = { ...readBill(payload), calledAtMs: 1000 * epochSeconds(payload.startTime)! };
    if (typeof sample === 'string') return { bill, skip: sample };
    // eslint-disable-next-line no-restricted-properties -- sampling for private tests, which enter no round
    if (Math.random() >= TESTED_SHARE || !this.hasCredit(caller)) return { bill };
    const json = serializeSample(sample);
    // The limits on the prompt and the answer do not cover the definitions of tools.
    if (json.length > 2 * MAX_REQUEST_BYTES) return { bill, skip: 'too_large' };
    this.credit.characters -= json.length;
    this.lastSampledCaller = caller;
    return { bill, sample: { json, caller } };
  }

  /** The result does not depend on the sample's size, which would favour short requests. */
  private hasCredit(caller: string): boolean {
    const atMs = performance.now();
    const characters = this.credit.characters + (atMs - this.credit.atMs) * SAMPLED_CHARACTERS_PER_MS;
    this.credit = { characters: Math.min(POOL_BYTES, characters), atMs };
    // Another caller may overdraw, so that one caller's flood does not take every sample.
    return characters > (caller === this.lastSampledCaller ? 0 : -POOL_BYTES);
  }

  /** LiteLLM sends a batch again if it misses the response. */
  private isRepeated({ row, outcome, note }: SettledRow<Note>): boolean {
    const id = row.kind === 'observation' ? row.ids?.own : undefined;
    if (id === undefined) return false;
    const { endedAtMs } = note!;
    const isUncounted = this.hasOtherReporter && endedAtMs > this.forgottenUntilMs && !this.recentCalls.has(id);
    if (outcome === 'duplicate' && !isUncounted) return true;
    if (this.recentCalls.size >= MAX_REMEMBERED_IDS) this.forgetOldestCalls();
    this.recentCalls.set(id, Math.min(endedAtMs, Date.now() + MAX_CLOCK_SKEW_MS));
    return false;
  }

  private forgetOldestCalls(): void {
    for (const [id, endedAtMs] of this.recentCalls) {
      if (this.recentCalls.size <= MAX_REMEMBERED_IDS / 2) break;
      this.forgottenUntilMs = Math.max(this.forgottenUntilMs, endedAtMs);
      this.recentCalls.delete(id);
    }
  }
}
