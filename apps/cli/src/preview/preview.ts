/** Shows what a fleet would publish for some routers' logs (docs/reference/preview.md). */
import { resolve, sep } from 'node:path';
import { type ColumnMap } from '@secagg/call-logs';
import { ASSUMED_ROUTERS } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { type PolicyChoices } from '@secagg/protocol/internal/policy/choices';
import { type PartyId } from '@secagg/schema';
import { clamp } from '@secagg/schema/internal/clamp';
import { MAX_PARTICIPANTS } from '../authority/policy/first-plan';
import { UsageError } from '../base/output';
import { findChanges } from './changes';
import { type FleetPlan, nameRouters, planFleet, proposeFleet } from './fleet-plan';
import { simulateOneOwner } from './one-owner';
import { readLog, type RouterLog, type ShowProgress } from './read-logs';
import { buildReport, type Preview } from './report';
import { type SimulatedWeek, simulateWeek } from './simulate-week';
import { DIRECTORY_HINT, findTimeline } from './timeline';

export interface PreviewOptions extends PolicyChoices {
  readonly routers?: number;
  readonly nodes?: readonly PartyId[];
  readonly columns?: ColumnMap;
  /** The time that each log covers, in milliseconds. */
  readonly covers?: number;
}

/** In a larger fleet, the limits leave so many requests that a further sample would hardly change a value. */
const MAX_SAMPLES = 32;

/**
 * @throws UsageError if the options do not describe a fleet
 * @throws CommandError if a log is unreadable, or if the time that it covers is unknown
 */
export async function runPreview(
  paths: readonly string[],
  { routers, nodes, columns, covers, ...choices }: PreviewOptions,
  showProgress: ShowProgress,
): Promise<{ readonly report: Preview; readonly simulated: SimulatedWeek }> {
  const given = {
    nodes: nodes ?? nameRouters(routers ?? clamp(paths.length, ASSUMED_ROUTERS, MAX_PARTICIPANTS)),
    ...choices,
  };
  checkFiles(paths, given.nodes.length);
  if (choices.input === 'signals')
    throw new UsageError(
      'a preview reads single calls; for a fleet with --input signals, run secagg check-source --signals',
    );
  // Reject invalid options before the logs are read, which can take minutes.
  planFleet({ models: ['model'], ...given });

  const logs: RouterLog[] = [];
  for (const path of paths) logs.push(await readLog(path, { columns, tasks: choices.tasks }, showProgress));
  const plan = proposeFleet(
    given,
    logs.flatMap(({ calls }) => calls.names),
  );
  const timeline = findTimeline(logs, plan.rounds.intervalMs, covers);

  const showRound = (subject: string) => (done: number, rounds: number) =>
    showProgress(`Simulating round ${done + 1} of ${rounds}: ${subject}`);
  const simulated = simulateWeek(logs, timeline, plan, {
    maxSamples: MAX_SAMPLES,
    onRound: showRound('the proposed fleet'),
  });
  const simulateChange = (changed: FleetPlan, description: string): SimulatedWeek =>
    simulateWeek(logs, timeline, changed, { maxSamples: 1, onRound: showRound(description) });
  const changes = findChanges(
    simulated,
    [...new Set(logs.flatMap(({ calls }) => calls.listMeasures()))],
    simulateChange,
  );
  const oneOwner = simulateOneOwner(simulated, simulateChange);
  showProgress('Computing the true values');
  return { report: buildReport(simulated, changes, oneOwner), simulated };
}

function checkFiles(paths: readonly string[], routers: number): void {
  const resolved = paths.map((path) => resolve(path));
  const repeated = paths.find((_, index) => resolved.indexOf(resolved[index]) < index);
  if (repeated !== undefined)
    throw new UsageError(`${repeated} is listed twice; to assume more routers with the same calls, raise --routers`);
  for (const [index, directory] of resolved.entries()) {
    const inner = resolved.findIndex((path) => path.startsWith(directory + sep));
    if (inner >= 0) throw new UsageError(`${paths[inner]} is already a part of ${paths[index]}; pass only one of them`);
  }
  if (paths.length > routers)
    throw new UsageError(
      `each file is one router's log, but there are ${paths.length} files for ${routers} routers; ${DIRECTORY_HINT}`,
    );
}
