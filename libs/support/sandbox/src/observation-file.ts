/** Loads a whole log into memory, for the demo and the studies. */
import { CallLog, type ColumnMap, describeAccount, type LogAccount, parseColumnMap } from '@secagg/call-logs';
import { type RewardObservation } from '@secagg/schema';

/** These tools do not use the times of calls, so an ambiguous date must not stop them. */
const WITHOUT_TIMES = parseColumnMap('time=,date=');
const DEFAULT_LIMIT = { rows: 5_000_000, why: 'pass a part of it' };

interface LoadOptions {
  readonly columns?: ColumnMap | undefined;
  /** The node's program. Without it, the file must be a table of observations. */
  readonly routerNode?: string;
  /** The maximum number of calls. `why` is appended to the error and states the fix. */
  readonly limit?: { readonly rows: number; readonly why: string };
}

export type PricedObservation = RewardObservation & Readonly<Record<'latency_s' | 'cost_usd' | 'tokens', number>>;

/** @throws Error with a one-line message that starts with the path */
export async function loadLog(
  path: string,
  { columns, routerNode, limit = DEFAULT_LIMIT }: LoadOptions = {},
): Promise<{ observations: RewardObservation[]; account: LogAccount }> {
  const log = new CallLog(path, {
    columns: { ...columns, entries: [...(columns?.entries ?? []), ...WITHOUT_TIMES.entries] },
    findNodeProgram() {
      if (routerNode === undefined) throw new Error(`${path} is a gateway's log; pass a table of observations`);
      return routerNode;
    },
  });
  const observations: RewardObservation[] = [];
  const account = await log.read(({ observation }) => {
    if (observations.push(observation) > limit.rows)
      throw new Error(`${path} has more than ${limit.rows} rows: ${limit.why}`);
  });
  return { observations, account };
}

/**
 * Reads a study's table, all of whose rows must be valid. It reports any skipped rows on standard error.
 * @throws Error with a one-line message that starts with the path
 */
export async function readObservations(path: string, limit?: LoadOptions['limit']): Promise<RewardObservation[]> {
  const { observations, account } = await loadLog(path, { limit });
  const [rejection] = account.rejected;
  if (rejection) throw new Error(`${path}: ${rejection.first}: ${rejection.reason}`);
  if (account.counted < account.rows) console.error(`${path}: ${describeAccount(account).join('\n')}`);
  return observations;
}

/** Like {@link readObservations}, but a row without its latency, its cost or its tokens is an error. */
export async function readPricedObservations(path: string, limit?: LoadOptions['limit']): Promise<PricedObservation[]> {
  return (await readObservations(path, limit)).map((observation, i) => {
    const { latency_s, cost_usd, tokens } = observation;
    if (latency_s === undefined) throw new Error(`${path}: call ${i + 1} has no latency_s`);
    if (cost_usd !== undefined && tokens !== undefined) return { ...observation, latency_s, cost_usd, tokens };
    throw new Error(`${path}: call ${i + 1} has no ${cost_usd === undefined ? 'cost_usd' : 'tokens'}`);
  });
}
