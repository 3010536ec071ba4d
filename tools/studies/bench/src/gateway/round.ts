/** Runs a round with the gateway's node, measures its responses during the round, and checks its contribution. */
import { setTimeout as pause } from 'node:timers/promises';
import { type RoundConfig } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { type PairQuota } from '@secagg/schema/internal/layout/quotas';
import { SCORES_PER_PAIR } from '@secagg/schema/internal/layout/select-scores';
import { findPairQuota } from '@secagg/schema/internal/layout/signed-pairs';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { prepareContributions } from '../http/contributions';
import { readMemoryMb } from '../memory';
import { connectRouters } from '../owners/fleet';
import { GATEWAY_NODE } from './fleet';
import { type Gateway } from './gateway';
import { Probe } from './probe';
import { GatewayTraffic, SUCCESS_RATE } from './traffic';

/** With this traffic, the simulated routers alone open every pair and its quality. */
const SIMULATED_REQUESTS_PER_PAIR = 400;
const SETTLEMENT_POLL_MS = 1000;
const DEVIATIONS = 6;

export interface GatewayRound {
  /** Covers the time from the announcement until the node has deleted the round's rows. */
  readonly probe: Probe;
  readonly preparationMs: number;
  /** The time from the announcement until the coordinator has acknowledged the contribution. */
  readonly slotMs: number;
  /** The node's CPU time for the whole round, including its work as a member and the concurrent reports. */
  readonly cpuMs: number;
  readonly peakMemoryMb: number;
  /** The scores in the node's contribution, with its noise. */
  readonly scores: number;
}

/** Throws if the node misses its slot, or if its part of the published sum does not match the gateway's traffic. */
export async function measureRound(gateway: Gateway): Promise<GatewayRound> {
  const { fleet, loggedAtMs } = gateway;
  await connectRouters(fleet, await gateway.readMarkMs());
  const cpuBeforeMs = gateway.readCpuMs();
  const { round, ...open } = await fleet.startRound({ force: true });
  const announcedAtMs = performance.now();
  const config = roundConfigMessage.decode(open.announcement.body);
  // These reports belong to the next period, so they are not added to the expected counts.
  const traffic = new GatewayTraffic(gateway.traffic.models.map(({ requests }) => requests));
  const probe = new Probe(gateway, (length) => traffic.createBatch(length));
  const readPreparedMs = () => Promise.resolve(loggedAtMs.get('contribution prepared'));
  await probe.runDuring(() =>
    fleet.waitFor('the contribution', GATEWAY_NODE, config.deadline_ms - Date.now(), readPreparedMs),
  );

  const requests = SIMULATED_REQUESTS_PER_PAIR * config.layout.keys.length;
  const { bodies, sum } = prepareContributions(fleet.view, open, fleet.routers, { requests, hasScores: true });
  await probe.runDuring(async () => {
    for (const body of bodies) await fleet.api.contribute(fleet.cluster, round, body);
    await fleet.untilPublished(round);
    await fleet.waitFor('the settlement', GATEWAY_NODE, 240_000, async () => {
      await pause(SETTLEMENT_POLL_MS);
      const { signal_round: latest, observations } = await fleet.router(GATEWAY_NODE).status();
      return (latest === round && observations.taken === 0) || undefined;
    });
    // The node then deletes the places, and empties its write-ahead log. A cleanup waits for that work.
    await gateway.cleanUp();
  });
  const audited = await fleet.audit(round);
  if (audited.kind !== 'opened' || audited.sums[0].size !== bodies.length + 1 || !audited.round.proofs())
    throw new Error(`expected the round to include the gateway's node, with proofs\n${gateway.node.readLogTail()}`);
  const contribution = audited.sums[0].values.map((value, i) => value - sum[i]);

  const getElapsedMs = (message: string): number => (loggedAtMs.get(message) as number) - announcedAtMs;
  return {
    probe,
    preparationMs: getElapsedMs('contribution prepared'),
    slotMs: getElapsedMs('contribution acknowledged'),
    cpuMs: gateway.readCpuMs() - cpuBeforeMs,
    peakMemoryMb: readMemoryMb(gateway.node, 'VmHWM'),
    scores: checkContribution(gateway, config, contribution),
  };
}

/** Compares each pair's requests, successes and scores with the traffic, and returns the number of scores. */
function checkContribution({ layout, traffic }: Gateway, config: RoundConfig, contribution: Float64Array): number {
  const { keys, fields } = config.layout;
  const limits = findPairQuota(layout.pairs) as PairQuota;
  const noiseVariance = config.privacy.noise_variance_numerator / config.privacy.noise_variance_denominator;
  let total = 0;
  for (const { model, requests, scores } of traffic.models) {
    const offset = keys.indexOf(`${model}:${GENERAL_TASK}`) * fields.length;
    const check = (name: string, expected: number, samplingVariance: number, count = 0): number => {
      const f = fields.findIndex((field) => field.name === name);
      const { scale, centre_units: centre } = fields[f];
      const actual = (contribution[offset + f] + centre * count) / scale;
      if (Math.abs(actual - expected) <= DEVIATIONS * Math.sqrt(samplingVariance + noiseVariance / scale ** 2))
        return actual;
      throw new Error(`expected about ${Math.round(expected)} ${name} for ${model}, got ${Math.round(actual)}`);
    };
    const counted = Math.min(requests, limits.requests);
    const retainedScores = scores * Math.min(1, limits.quota / requests);
    check('samples', counted, 0);
    check('successes', SUCCESS_RATE * counted, SUCCESS_RATE * (1 - SUCCESS_RATE) * counted, counted);
    total += check('quality_samples', Math.min(retainedScores, SCORES_PER_PAIR), retainedScores);
  }
  return total;
}
