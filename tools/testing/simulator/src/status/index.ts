/** The scenes that compare each node's status with the truth. Each runs only if `--scene` names it. */
import { type Counts } from '@secagg/sandbox/report';
import { type Stage } from '../stage';
import { runNextRoundScene } from './next-round';
import { type Plan, PlanRunner } from './plan-runner';
import { drawFaults, EVERY_FAULT, LATE_PERIOD, planHealthyFleet, QUIET_FLEET } from './plans';
import { PERIOD_MS } from './status-fleet';
import { type PublishedRound } from './truth';

/** From Friday at noon until the Monday after the second weekend. */
const TWO_WEEKENDS = 40;

/**
 * Returns the number of rounds by outcome.
 * @param isAsIntended checks that the plan has produced the situation that the scene is meant to test
 */
async function runPlan(
  stage: Stage,
  plan: Plan,
  isAsIntended?: (rounds: readonly PublishedRound[]) => boolean,
): Promise<Counts> {
  const runner = new PlanRunner(stage, plan);
  await runner.run();
  const { history, latestRound } = runner.fleet;
  const { rounds } = history;
  const hasRecovered = rounds.at(-1)?.participants.length === plan.nodes;
  if (stage.problems.length === 0 && (!hasRecovered || isAsIntended?.(rounds) === false))
    stage.fail(`the scene's rounds differ from its plan: ${JSON.stringify(rounds)}`);
  return { published: rounds.length, aborted: latestRound - rounds.length };
}

const includesAllNodes = (rounds: readonly PublishedRound[]): boolean =>
  new Set(rounds.map(({ participants }) => participants.length)).size === 1;

export const statusScenes: Readonly<Partial<Record<string, (stage: Stage) => Promise<Counts>>>> = {
  'status-healthy': (stage) => runPlan(stage, planHealthyFleet(4), includesAllNodes),
  'status-weekends': (stage) => runPlan(stage, planHealthyFleet(TWO_WEEKENDS), includesAllNodes),
  'status-quiet': (stage) => runPlan(stage, QUIET_FLEET, ([, { startMs, endMs }]) => endMs - startMs >= 2 * PERIOD_MS),
  'status-every-fault': (stage) => runPlan(stage, EVERY_FAULT),
  'status-late-period': (stage) => runPlan(stage, LATE_PERIOD, ([first, second]) => second.startMs > first.endMs),
  'status-next-round': runNextRoundScene,
  'status-faults': (stage) => runPlan(stage, drawFaults(stage.seed, stage.workload.rounds)),
};
