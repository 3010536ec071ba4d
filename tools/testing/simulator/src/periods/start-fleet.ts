import { PeriodFleet, type PeriodPolicy } from '@secagg/testbed/periods/period-fleet';
import { type Stage } from '../stage';

export const PERIOD_MS = 40_000;
/** The part of a plan that starts a round in every period. */
export const SCHEDULE = { trigger: { kind: 'interval', everyMs: PERIOD_MS }, adaptiveMinimum: true };

interface FleetOptions {
  readonly policy?: PeriodPolicy;
  readonly hasNoise?: boolean;
  readonly hasFaults?: boolean;
  readonly plan?: object;
  /** The offsets of the parties' clocks, in a fleet without faults. */
  readonly clocks?: Readonly<Partial<Record<string, number>>>;
}

export async function startFleet(
  stage: Stage,
  { policy = 'recommended', hasNoise = true, hasFaults, plan, clocks }: FleetOptions,
): Promise<PeriodFleet> {
  if (!hasFaults) stage.chaos.calm();
  const fleet = new PeriodFleet(stage.folder, stage.urlOf('coordinator'), { policy, hasNoise, periodMs: PERIOD_MS });
  for (const [name, file] of fleet.writeConfigs(plan)) {
    if (!hasFaults) stage.chaos.setClock(name, clocks?.[name] ?? 0);
    fleet.subjects.set(name, stage.add(name, name === 'coordinator' ? name : 'router-node', file));
  }
  await fleet.start();
  return fleet;
}
