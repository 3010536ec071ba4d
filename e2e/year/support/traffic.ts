/** Sends traffic that differs from round to round, and checks each published result against it. */
import { type RouterNodeClient } from '@secagg/client';
import { findEntry } from '@secagg/schema/internal/layout/displayed-values';
import { MODEL, NODES } from './long-running-fleet';

/** The noise exceeds this many standard errors in two of a billion values. */
const TOLERANCE = 6;
/** A varying rate would be reported as a regression. */
const SUCCESS_RATE = 0.8;

/**
 * Consecutive periods differ by more than the noise, so a repeated or an accumulated result fails the check. Less
 * traffic would lengthen the period.
 */
const countRequestsPerNode = (period: number): number => 500 + 100 * (period % 2);

export async function sendTraffic(nodes: readonly RouterNodeClient[], period: number): Promise<void> {
  const count = countRequestsPerNode(period);
  const observations = Array.from({ length: count }, (_, i) => ({
    model: MODEL,
    task: 'general',
    success: i < SUCCESS_RATE * count,
    latency_s: 1 + (i % 5),
    ...(i % 10 === 0 && { id: `${period}-${i}`, quality: 0.8 }),
  }));
  await Promise.all(nodes.map((node) => node.postObservations(observations)));
}

export async function expectResult(node: RouterNodeClient, round: number, period: number): Promise<void> {
  const result = await node.signal();
  expect(result?.signal).toMatchObject({ aggregation_round: round, participant_count: NODES.length });
  const sent = { total_samples: NODES.length * countRequestsPerNode(period), success_rate: SUCCESS_RATE };
  const pair = `${MODEL}:general`;
  for (const name of ['total_samples', 'success_rate'] as const) {
    const error = Math.abs(Number(result && findEntry(result, pair)?.[name]) - sent[name]);
    expect(error).toBeLessThan(TOLERANCE * Number(result?.details[pair]?.standard_errors[name]));
  }
}
