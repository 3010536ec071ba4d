/** The comparison feature on the store's thread: it samples the gateway's log, and stores the advisor's state. */
import {
  isAllowed,
  type LoggedBill,
  MAX_REQUEST_BYTES,
  readBill,
  readCaller,
  readSample,
  type SkipReason,
  TESTED_SHARE,
  toFields,
} from '@secagg/comparison';
import { epochSeconds } from '@secagg/gateway-formats/litellm';
import { type RawReport, type SettledRow, type WorkerFeature, type WorkerHost } from '@secagg/node-feature/worker';
import { POOL_BYTES } from './sample-pool';

/** Tests cannot use samples faster than this, so a busy gateway's other samples would only occupy memory. */
const SAMPLED_CHARACTERS_PER_MS = 32;
const MAX_REMEMBERED_IDS = 10_000;
const INTERNAL_CALLS: ReadonlySet<string> = new Set(['comparison_call', 'health_check', 'judge_call']);

export interface LoggedCall {
  readonly skip?: SkipReason;
  /** Absent if the call does not count towards the bill. */
  readonly bill?: LoggedBill & { readonly calledAtMs: number };
  /** A `Sample` as JSON, whose size is easy to limit. */
  readonly sample?: { readonly json: string; readonly caller: string };
}

export type ComparisonJobs = ReturnType<typeof createJobs>;

export function openComparison(
  host: WorkerHost,
  traffic: readonly string[] | undefined,
): WorkerFeature<LoggedCall, LoggedCall[]> {
  if (!traffic) return {};
  const sampler = new LogSampler(traffic);
  return {
    jobs: createJobs(host),
    readReport: (report) => sampler.read(report),
    summarise: (rows) => sampler.settle(rows),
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

/** Secagg's own clients report only an excerpt of each prompt, and no route. */
const isExcerpt = ({
  secagg,
  metadata,
  response_cost_failure_debug_info: flag,
}: ReturnType<typeof toFields>): boolean =>
  (secagg !== undefined || typeof flag === 'boolean') && !toFields(metadata).user_api_key_request_route;

class LogSampler {
  private credit = { characters: POOL_BYTES, atMs: performance.now() };
  /** Whether a hook or a tracer also reports calls. The store then calls a log row a duplicate although it is new. */
  private hasOtherReporter = false;
  private readonly recentIds = new Set<string>();

  constructor(private readonly traffic: readonly string[]) {}

  read({ source, value, row }: RawReport): LoggedCall | undefined {
    const payload = toFields(value);
    if (row.kind === 'score' || (row.kind === 'skip' && INTERNAL_CALLS.has(row.reason))) return undefined;
    if (source !== 'litellm' || isExcerpt(payload)) {
      this.hasOtherReporter = true;
      return undefined;
    }
    if (!isAllowed(payload, this.traffic)) return { skip: 'not_allowed' };
    const sample = readSample(payload);
    if (row.kind === 'skip' || sample === 'failed' || sample === 'mock_response')
      return { skip: typeof sample === 'string' ? sample : 'failed' };
    const bill = { ...readBill(payload), calledAtMs: 1000 * epochSeconds(payload.startTime)! };
    if (typeof sample === 'string') return { bill, skip: sample };
    if (Math.random() >= TESTED_SHARE || !this.hasCredit()) return { bill };
    const json = JSON.stringify(sample);
    // The limits on the prompt and the answer do not cover the definitions of tools.
    if (json.length > 2 * MAX_REQUEST_BYTES) return { bill, skip: 'too_large' };
    this.credit.characters -= json.length;
    return { bill, sample: { json, caller: readCaller(payload) } };
  }

  settle(rows: readonly SettledRow<LoggedCall>[]): LoggedCall[] {
    return rows.filter(({ note }) => note).map((row) => (this.isRepeated(row) ? { skip: 'duplicate' } : row.note!));
  }

  /** The result does not depend on the sample's size, which would favour short requests. */
  private hasCredit(): boolean {
    const atMs = performance.now();
    const characters = this.credit.characters + (atMs - this.credit.atMs) * SAMPLED_CHARACTERS_PER_MS;
    this.credit = { characters: Math.min(POOL_BYTES, characters), atMs };
    return characters > 0;
  }

  /** LiteLLM sends a batch again if it misses the response. */
  private isRepeated({ row, outcome }: SettledRow<LoggedCall>): boolean {
    const id = row.kind === 'observation' ? row.ids?.own : undefined;
    if (!this.hasOtherReporter || id === undefined) return outcome === 'duplicate';
    if (this.recentIds.has(id)) return true;
    if (this.recentIds.size >= MAX_REMEMBERED_IDS) this.recentIds.delete(this.recentIds.values().next().value!);
    this.recentIds.add(id);
    return false;
  }
}
