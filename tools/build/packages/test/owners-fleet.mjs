/**
 * Runs six routers with `owners: 'several'`, as a program outside the workspace does, and prints a summary:
 *
 *   node owners-fleet.mjs direct|messages ROUNDS
 *
 * A round starts every six simulated hours. One router sends an invalid vector in round 2, and is absent in rounds 3, 13
 * and so on. Only the first router uses the model `private`.
 */
import { createMetrics } from '@secagg/metrics';
import {
  createSecureAggregationKeys,
  parseCoordinatorKeys,
  parseRouterKeys,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '@secagg/protocol';
import { SignalAccumulator } from '@secagg/schema';
import { forgeContribution, signAsRouter } from './forge-contribution';

const [transport, rounds] = [process.argv[2], Number(process.argv[3])];
const PERIOD_MS = 6 * 3_600_000;
const LAST = 5;
let skippedMs = 0;
const clock = () => Date.now() + skippedMs;

const keys = createSecureAggregationKeys(6, { catalogue: ['gpt-4:code', 'private:code'], clock });
const metrics = createMetrics({ app: 'coordinator', processMetrics: false });
const isDirect = transport === 'direct';
const save = () => undefined;
const coordinator = isDirect
  ? new SecureRewardAggregatorCoordinator(keys, { metrics })
  : new SecureRewardAggregatorCoordinator(parseCoordinatorKeys(JSON.stringify(keys.coordinator), { clock }), {
      save,
      metrics,
    });
const connection = { send: (message) => coordinator.handle(message), save };
const nodes = keys.routers.map((router) =>
  isDirect
    ? new SecureRewardAggregatorNode(router, coordinator)
    : new SecureRewardAggregatorNode(parseRouterKeys(JSON.stringify(router), { clock }), connection),
);
const accumulators = nodes.map(() => new SignalAccumulator({ clock }));

function takeSignal(accumulator, router) {
  for (const model of router === 0 ? ['gpt-4', 'private'] : ['gpt-4'])
    for (let i = 0; i < 1000; i++) accumulator.add({ model, task: 'code', success: i < 900, latency_s: 1.5 });
  return accumulator.take();
}

const forge = (open) => forgeContribution(JSON.stringify(keys.routers[LAST]), open, clock());

function runDirectRound(signals, isForged) {
  for (const [i, signal] of signals.entries()) coordinator.collectContribution(nodes[i].encryptRewardSignal(signal));
  if (isForged) coordinator.collectContribution(forge(coordinator.openRound()));
  const outcome = coordinator.performSecureAggregation({ minParticipants: 5 });
  for (const i of signals.keys()) nodes[i].receiveResult(outcome.published);
  return outcome;
}

async function sendForgery() {
  const sign = (message) => signAsRouter(JSON.stringify(keys.routers[LAST]), message, clock());
  const exchange = async (message) => JSON.parse(await coordinator.handle(sign(message)));
  let response = {};
  while (!response.open)
    response = await exchange({ type: 'poll', party: nodes[LAST].routerId, after: response.revision });
  const { encrypted_signal: body, aggregation_round: round } = forge(Buffer.from(response.open, 'base64'));
  await exchange({ type: 'contribution', round: `${keys.clusterHash}/${round}`, body });
}

async function runRemoteRound(signals, isForged) {
  // Only a round with an absent router waits until the end of `collectMs`.
  const collectMs = signals.length === nodes.length || isForged ? 100_000 : 5000;
  const [outcome] = await Promise.all([
    coordinator.runRound({ collectMs, committeeMs: 100_000 }),
    ...signals.map((signal, i) => nodes[i].participate(signal)),
    isForged && sendForgery(),
  ]);
  return outcome;
}

async function main() {
  const results = [];
  for (let round = 1; round <= rounds; round++) {
    skippedMs += PERIOD_MS;
    const isForged = round === 2;
    const signals = accumulators.map(takeSignal).slice(0, isForged || round % 10 === 3 ? LAST : undefined);
    const { signal, reason, withheld, invalidSenders } = await (isDirect ? runDirectRound : runRemoteRound)(
      signals,
      isForged,
    );
    if (!signal) throw new Error(`round ${round} has no result: ${reason}`);
    results.push({
      routers: signal.participant_count,
      rate: signal.reward_signals['gpt-4:code'].success_rate,
      published: Object.keys(signal.reward_signals),
      closed: withheld.filter((entry) => entry.reason === 'few_routers').map(({ key }) => key),
      invalidSenders,
    });
  }
  const failures = (await metrics.exposition()).match(/^secure_agg_failures_total\S+ [1-9]\d*$/gm);
  console.log(JSON.stringify({ results, failures }));
}

void main();
