/** Simulates routing on generated traffic, to show what a gateway gains from many rounds of a larger fleet. */
import { SCORED_SHARE } from '@secagg/routing';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema';
import { createDrawnRounds } from '@secagg/sandbox/quality/drawn-rounds';
import { generateWorkload } from '@secagg/sandbox/quality/generated-workload';
import { type FleetSettings } from '@secagg/sandbox/quality/fleet-settings';
import { runFleet } from '@secagg/sandbox/quality/run-fleet';
import { measureModel, type PolicyResult } from '@secagg/sandbox/quality/workload';
import { uniform } from '@secagg/sandbox/random';
import { layOut } from './table';

const SETTINGS: FleetSettings = {
  routers: 40,
  trackedRouters: 2,
  rounds: 28,
  requests: 250,
  scoredShare: SCORED_SHARE,
  sampled: true,
  fleetAdvice: 'verify',
  wrongScores: 0,
  defaultModel: 'small',
  answerUsd: 0.1,
};
const NOISE = { epsilon: DEFAULT_ROUND_PLAN.epsilon, honestRouters: 34, isSampled: true };

export function formatRoutingComparison(): string[] {
  const { routers, rounds, requests, defaultModel, answerUsd } = SETTINGS;
  const random = uniform(1);
  const workload = generateWorkload(random, 1000);
  const defaultIndex = workload.models.findIndex(({ name }) => name === defaultModel);
  const formatRow = (name: string, { correct, usd_per_1000: usd }: PolicyResult): string[] => [
    name,
    `${correct.toFixed(1)}%`,
    usd.toFixed(2),
  ];
  return [
    `simulated on generated traffic with ${workload.models.length} invented models: ${routers} gateways, ` +
      `${rounds / 4} days of ${4 * requests} requests each, ${100 * SCORED_SHARE}% scored, no spending ceiling`,
    ...layOut([
      ['routing', 'correct answers', 'USD per 1,000 requests'],
      formatRow('default model', measureModel(workload, defaultIndex, answerUsd)),
      formatRow('learning alone', runFleet(workload, SETTINGS, 'local', random)),
      formatRow('with the fleet', runFleet(workload, SETTINGS, createDrawnRounds(NOISE, random), random)),
    ]),
  ];
}
