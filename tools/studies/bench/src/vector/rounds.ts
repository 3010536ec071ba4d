/** Measures rounds of 100,000 elements over HTTP, from the start of a round until every caller has the sum. */
import { type RouterNodeClient, type VectorRound } from '@secagg/client';
import { getCpuSeconds } from '@secagg/fixtures/processes';
import { decodeVector, MAX_VECTOR_LENGTH } from '@secagg/schema/internal/layout/vector';
import { median } from '@secagg/testbed/measure';
import { request } from 'undici';
import { type RecordMetric } from '../targets';
import { type BenchFleet } from '../fleet';
import { NODES } from './fleet';
import { checkNoisySum } from './noisy-sum';

const ROUNDS = 3;
const RESULT_WAIT_MS = 50_000;

type Result = VectorRound & { readonly sum: ArrayLike<number> };

/** An application next to a node. */
interface Caller {
  submit(vector: Float64Array, after: number): Promise<unknown>;
  fetchResult(after: number): Promise<Result | undefined>;
}

function createBinaryCaller(client: RouterNodeClient): Caller {
  return {
    submit: (vector, after) => client.submitVector(vector, { after }),
    fetchResult: (after) => client.vectorResult({ after, waitMs: RESULT_WAIT_MS }),
  };
}

function createJsonCaller(url: string): Caller {
  const send = async (path: string, options?: Parameters<typeof request>[1]): Promise<unknown> => {
    const { statusCode, body } = await request(`${url}/v1/vector${path}`, options);
    if (statusCode !== 200) throw new Error(`expected status 200, got ${statusCode} ${await body.text()}`);
    return body.json();
  };
  const headers = { 'content-type': 'application/json' };
  return {
    submit: (vector, after) => send(`?after=${after}`, { method: 'PUT', headers, body: JSON.stringify([...vector]) }),
    fetchResult: async (after) => (await send(`/result?after=${after}&values=sum&wait_ms=${RESULT_WAIT_MS}`)) as Result,
  };
}

/** Returns a dense vector whose norm is about 0.98, just below the bound. */
const createVector = (): Float64Array =>
  new Float64Array(MAX_VECTOR_LENGTH).map(() => (3.4 * (Math.random() - 0.5)) / Math.sqrt(MAX_VECTOR_LENGTH));

/**
 * Returns the median duration of a round in seconds, and records the CPU time that a round costs each process. Two
 * callers use JSON, and the others use binary bodies. Throws if any sum is incorrect.
 */
export async function measureVectorRounds(fleet: BenchFleet, record: RecordMetric): Promise<number> {
  const callers: Caller[] = [];
  for (const [i, node] of fleet.nodes.entries())
    callers.push(i % 2 === 0 ? createBinaryCaller(fleet.router(node.name)) : createJsonCaller(await node.url));
  const rounds: MeasuredRound[] = [];
  while (rounds.length < ROUNDS) rounds.push(await measureRound(fleet, callers, rounds.at(-1)?.round ?? 0));
  record('coordinator_cpu_s', median(rounds.map(({ cpuSeconds: [coordinator] }) => coordinator)));
  record('node_cpu_s', median(rounds.flatMap(({ cpuSeconds }) => cpuSeconds.slice(1))));
  return median(rounds.map(({ seconds }) => seconds));
}

interface MeasuredRound {
  readonly round: number;
  readonly seconds: number;
  /** The CPU time of the coordinator, followed by that of each node. It includes the submission. */
  readonly cpuSeconds: readonly number[];
}

async function measureRound(fleet: BenchFleet, callers: readonly Caller[], after: number): Promise<MeasuredRound> {
  const readCpuSeconds = () => [fleet.coordinator, ...fleet.nodes].map(({ pid }) => getCpuSeconds(pid));
  const vectors = callers.map(createVector);
  const before = readCpuSeconds();
  await Promise.all(callers.map((caller, i) => caller.submit(vectors[i], after)));
  const startedMs = performance.now();
  const { round } = await fleet.startRound();
  await fleet.untilPublished(round);
  const results = await Promise.all(callers.map((caller) => caller.fetchResult(after)));
  const seconds = (performance.now() - startedMs) / 1000;
  const cpuSeconds = readCpuSeconds().map((spent, i) => spent - before[i]);

  const sum = await auditSum(fleet, round);
  for (const [i, result] of results.entries()) {
    if (result?.round !== round || !result.included || result.participants !== NODES)
      throw new Error(`expected node ${i} to return round ${round} with all ${NODES} vectors`);
    if (sum.some((value, index) => value !== result.sum[index]))
      throw new Error(`the sum from node ${i} differs from the audited transcript`);
  }
  checkNoisySum(sum, vectors, (results[0] as Result).standard_error.sum);
  return { round, seconds, cpuSeconds };
}

/** Recomputes the sum of a published round from its transcript. */
async function auditSum(fleet: BenchFleet, round: number): Promise<Float64Array> {
  const audited = await fleet.audit(round);
  const { vector } = audited.round.config.layout;
  if (audited.kind !== 'opened' || !vector) throw new Error(`expected round ${round} to open a vector sum`);
  return decodeVector(vector, audited.sums[0].values);
}
