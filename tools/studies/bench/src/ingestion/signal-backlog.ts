/** Measures whether a node's CPU time per signal grows with the signals that wait for a round. */
import { setTimeout as pause } from 'node:timers/promises';
import { type RouterNodeClient } from '@secagg/client';
import { getCpuSeconds, type ServiceProcess } from '@secagg/fixtures/processes';
import { createRecommendedTerms } from '@secagg/fixtures/recommended';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { DEFAULT_MEASURES } from '@secagg/schema/internal/signal/measures';
import { type Bench } from '../bench';
import { BenchFleet } from '../fleet';
import { startPolicyServer } from './busy-node';

const PAIRS = { models: Array.from({ length: 300 }, (_, i) => `model-${i}x`), tasks: [GENERAL_TASK] };
const ENTRY = {
  success_rate: 0.9,
  avg_latency: 2.1234567,
  quality_score: 0.51234,
  cost_efficiency: 1.2345e-5,
  total_samples: 10,
};
const SETTINGS = {
  severalSenders: true,
  signalMeasures: ['latency', 'quality', 'cost'],
  signalMaxLatencyS: 60,
  signalMaxCostUsdPerToken: 1e-4,
};
const PERIOD_MS = 6000;
/** The node starts a new row after a sixtieth of the period. */
const PAUSE_MS = 110;
const SIGNALS_PER_STEP = 50;
const STEPS = 7;

/** Starts a node that accepts signals, and waits until it knows the policy. */
export async function startSignalNode(
  fleet: BenchFleet,
  id: string,
  pairs: typeof PAIRS,
  periodMs: number,
): Promise<ServiceProcess> {
  const terms = createRecommendedTerms({ ...pairs, measures: DEFAULT_MEASURES, maxScores: undefined }, periodMs);
  const layout = { ...(terms.layout as SignedLayout), input: 'signals' } as const;
  await startPolicyServer(fleet, id, { ...terms, layout }, pairs);
  const node = await fleet.startNode(id, SETTINGS);
  while (!(await fleet.router(id).status()).values?.bounds_known) await pause(PAUSE_MS);
  return node;
}

/** Returns the CPU time per signal when about 300 signals wait, divided by that when about 50 do. */
export function measureSignalBacklog({ scripts, note }: Bench): Promise<number> {
  return new BenchFleet(scripts).use(async (fleet) => {
    const { pid } = await startSignalNode(fleet, 'sender', PAIRS, PERIOD_MS);
    const client = fleet.router('sender');
    const costsMs: number[] = [];
    for (let step = 0; step < STEPS; step++) {
      const before = getCpuSeconds(pid);
      for (let i = 0; i < SIGNALS_PER_STEP; i++) await sendSignal(client, fleet.cluster);
      costsMs.push((1000 * (getCpuSeconds(pid) - before)) / SIGNALS_PER_STEP);
    }
    const expected = STEPS * SIGNALS_PER_STEP * PAIRS.models.length * ENTRY.total_samples;
    const requests = (await client.status()).signals?.requests;
    if (requests !== expected) throw new Error(`expected ${expected} waiting requests, got ${requests}`);
    // The first step is the warm-up.
    const [early, late] = [costsMs[1], costsMs[STEPS - 1]];
    note('signal_early_cpu_ms', early);
    note('signal_late_cpu_ms', late);
    return late / early;
  });
}

async function sendSignal(client: RouterNodeClient, cluster: string): Promise<void> {
  await client.submitSignal({
    schema_version: 1,
    aggregation_round: 1,
    cluster_hash: cluster,
    participant_count: 1,
    timestamp: new Date().toISOString(),
    reward_signals: Object.fromEntries(PAIRS.models.map((model) => [`${model}:${GENERAL_TASK}`, ENTRY])),
  });
  await client.status();
  await pause(PAUSE_MS);
}
