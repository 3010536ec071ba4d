// Measures the CPU time and size of one contribution, including its noise, encryption, proof and signature.
import assert from 'node:assert/strict';
import {
  createSecureAggregationKeys,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '@secagg/protocol';

const ROUTERS = 10;
const ROUNDS = 7;

function measure(work) {
  const start = process.cpuUsage();
  const result = work();
  const { user, system } = process.cpuUsage(start);
  return { result, ms: (user + system) / 1000 / ROUTERS };
}

function runRound(coordinator, nodes, signal) {
  coordinator.openRound(); // Announcing the round is not part of a contribution.
  const built = measure(() => nodes.map((node) => node.encryptRewardSignal(signal)));
  const collected = measure(() => built.result.map((contribution) => coordinator.collectContribution(contribution)));
  const { signal: sum } = coordinator.performSecureAggregation({ minParticipants: ROUTERS });
  assert.equal(sum.reward_signals['model-0:code'].success_rate.toFixed(1), '0.9');
  const bytes = Buffer.byteLength(built.result[0].encrypted_signal, 'base64');
  return { router: built.ms, coordinator: collected.ms, bytes };
}

function measureFleet(pairs) {
  const catalogue = Array.from({ length: pairs }, (_, i) => `model-${i}:code`);
  const entry = { success_rate: 0.9, avg_latency: 1.5, total_samples: 5000 };
  const reward_signals = Object.fromEntries(catalogue.map((pair) => [pair, entry]));
  // Without a period, the rounds can follow each other immediately. Do that only with invented data.
  const keys = createSecureAggregationKeys(ROUTERS, { catalogue, periodMs: 0 });
  const coordinator = new SecureRewardAggregatorCoordinator(keys);
  const nodes = keys.routers.map((router) => new SecureRewardAggregatorNode(router, coordinator));

  const startMs = Date.now() - ROUNDS * 1000;
  const rounds = Array.from({ length: ROUNDS }, (_, i) => {
    const [period_start, timestamp] = [i, i + 1].map((second) => new Date(startMs + second * 1000).toISOString());
    return runRound(coordinator, nodes, { reward_signals, period_start, timestamp, request_bounds: { latency_s: 60 } });
  });
  // The median discards the slow first round. The JIT compiler remains active in the other rounds, and its CPU
  // time is included. `npm run bench` measures a warm process.
  const getMedian = (role) => rounds.toSorted((a, b) => a[role] - b[role])[ROUNDS >> 1][role].toFixed(2);
  const times = `router ${getMedian('router')} ms, coordinator ${getMedian('coordinator')} ms`;
  console.log(`catalogue of ${pairs}: ${times}, ${rounds[0].bytes} bytes`);
}

for (const pairs of [1, 84]) measureFleet(pairs);
