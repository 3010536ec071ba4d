/** Measures the CPU time that a report costs several servers, which receive the same bodies alternately. */
import { setTimeout as pause } from 'node:timers/promises';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { type OwnValues } from '@secagg/schema/internal/own-values';
import { eventually } from '@secagg/test-support/wait';
import { request } from 'undici';
import { readProcessCpuMs } from '../cpu-time';
import { NODE_STARTUP_MS } from '../fleet';
import { SCALE } from '../ingestion/busy-node';
import { postBody, type Workload } from '../ingestion/workloads';

/** These bursts let the JIT compiler finish most of its work. */
const WARM_UP_BURSTS = 50;
const MIN_WARM_UP_MS = NODE_STARTUP_MS / SCALE;
const BURSTS = 30;
const REQUESTS_PER_BURST = { single: 100, batch: 10 };
const PRIORS_TIMEOUT_MS = 120_000;

interface Totals {
  readonly requests: number;
  readonly failures: number;
}

/**
 * Returns the CPU time per report of each node, followed by that of the bare server. The time includes all threads, and
 * the work that a node does between its bursts.
 * @throws Error unless each node's statistics have grown by exactly the requests and failures that it received
 */
export async function measureReportCosts(
  nodes: readonly ServiceProcess[],
  bare: ServiceProcess,
  workload: Workload,
): Promise<number[]> {
  const servers = [...nodes, bare];
  const totalsBefore = await Promise.all(nodes.map(readTotals));
  const [warmUp] = await Promise.all([sendBursts(servers, workload, WARM_UP_BURSTS), pause(MIN_WARM_UP_MS)]);
  const cpuBeforeMs = servers.map(({ pid }) => readProcessCpuMs(pid));
  const measured = await sendBursts(servers, workload, BURSTS);
  const costs = servers.map(({ pid }, i) => (readProcessCpuMs(pid) - cpuBeforeMs[i]) / measured.requests);
  for (const [i, node] of nodes.entries()) await untilCounted(node, addTotals([totalsBefore[i], warmUp, measured]));
  return costs;
}

async function sendBursts(servers: readonly ServiceProcess[], workload: Workload, bursts: number): Promise<Totals> {
  const { batchSize, createBody, path } = workload;
  const length = Math.ceil(REQUESTS_PER_BURST[batchSize === 1 ? 'single' : 'batch'] / SCALE);
  let failures = 0;
  for (let burst = 0; burst < bursts; burst++) {
    const bodies = Array.from({ length }, () => JSON.stringify(createBody(batchSize)));
    // Only observations can be failures.
    failures += bodies.join().split('"success":false').length - 1;
    // Alternate the order, so that no server always runs first.
    for (const server of burst % 2 ? servers : servers.toReversed())
      for (const body of bodies) await postBody(server, path, body);
  }
  return { requests: bursts * length * batchSize, failures };
}

/** A node recomputes its statistics a few seconds after a report. */
async function untilCounted(node: ServiceProcess, expected: Totals): Promise<void> {
  const isCounted = async (): Promise<boolean> => {
    const { requests, failures } = await readTotals(node);
    return requests === expected.requests && failures === expected.failures;
  };
  await eventually(`${node.name} to count ${JSON.stringify(expected)}`, isCounted, PRIORS_TIMEOUT_MS);
}

async function readTotals(node: ServiceProcess): Promise<Totals> {
  const { body } = await request(`${await node.url}/v1/own-values`);
  const { models } = (await body.json()) as OwnValues;
  return addTotals(
    models.map(({ total_samples: requests, estimates }) => ({
      requests,
      failures: Math.round(requests * (1 - (estimates?.success_rate?.value ?? NaN))),
    })),
  );
}

const addTotals = (parts: readonly Totals[]): Totals => ({
  requests: parts.reduce((sum, { requests }) => sum + requests, 0),
  failures: parts.reduce((sum, { failures }) => sum + failures, 0),
});
