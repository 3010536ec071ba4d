/** Implements `npm run bench -- growth`, which compares each cost at a usual size and at ten times that size. */
import { randomInt } from 'node:crypto';
import { resolve } from 'node:path';
import { toolCommand, wholeNumber } from '@secagg/sandbox/command-line';
import { UnsafeDraw } from '@secagg/test-support/random';
import { machine, machineLine } from '@secagg/testbed/measure';
import { matchesName } from '../benchmark';
import { type Scripts } from '../fleet';
import { describeProfiles } from '../profile';
import { cells } from '../table';
import { MeteredFleet } from './metered-fleet';
import { type Case, compareSizes, type Fixture, LIMITS, type Scenario, SIZE_FACTOR } from './scenario';
import { SCENARIOS } from './scenarios';

const MAX_SEED = 2 ** 31;

export const parseGrowthOptions = (args: string[]) =>
  toolCommand(
    'bench growth',
    'Compares the CPU time of routes and commands at a usual size and at ten times that size.',
  )
    .option('--only <name>', 'run a single case, or all cases with a prefix if the name ends with *')
    .option('--seed <n>', 'seed of the generated inputs (default: random)', wholeNumber(0, MAX_SEED))
    .option('--profile <directory>', 'write a CPU profile of each process to this directory and print a summary')
    .parse(args, { from: 'user' })
    .opts();

const getName = (scenario: Scenario, { name }: Case): string => `${scenario.name}_${name}`;
const describeError = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** Starts the scenario at both sizes. Afterwards, none of its processes or files remains. */
function useFixtures<T>(
  scenario: Scenario,
  scripts: Scripts,
  seed: number,
  use: (usual: Fixture, large: Fixture) => Promise<T>,
): Promise<T> {
  const useSize = (size: number, next: (fixture: Fixture) => Promise<T>): Promise<T> => {
    const fleet = new MeteredFleet(scripts, { routers: scenario.simulatesRouters ? size : 0 });
    const fixture = { fleet, size, draw: new UnsafeDraw(`${seed} ${scenario.name} ${size}`) };
    return fleet.use(async () => {
      await scenario.start?.(fixture);
      return next(fixture);
    });
  };
  const largeSize = SIZE_FACTOR * scenario.usualSize;
  return useSize(scenario.usualSize, (usual) =>
    scenario.sharesFleet ? use(usual, { ...usual, size: largeSize }) : useSize(largeSize, (large) => use(usual, large)),
  );
}

/** Prints the case's row, and returns whether the case is within its limit. */
async function runCase(name: string, selected: Case, usual: Fixture, large: Fixture): Promise<boolean> {
  try {
    const { usualMs, largeMs } = await compareSizes(selected, usual, large);
    const limit = LIMITS[selected.growth];
    const isMet = largeMs <= limit * usualMs;
    const values = [usualMs, largeMs, largeMs / usualMs].map((value) => value.toFixed(1));
    console.log(`${cells(name, [...values, String(limit)])}${isMet ? '' : '  MISSED'}`);
    return isMet;
  } catch (error) {
    console.log(`${cells(name, ['-'])}  FAILED: ${describeError(error)}`);
    return false;
  }
}

/** @returns the exit status, which is 1 if a case has failed or has exceeded its limit */
export async function measureGrowth(
  { only = '*', seed = randomInt(MAX_SEED), profile }: ReturnType<typeof parseGrowthOptions>,
  programs: Scripts,
): Promise<number> {
  const scenarios = SCENARIOS.map((scenario) => ({
    ...scenario,
    cases: scenario.cases.filter((candidate) => matchesName(only, getName(scenario, candidate))),
  })).filter(({ cases }) => cases.length > 0);
  if (scenarios.length === 0) {
    const names = SCENARIOS.flatMap((scenario) => scenario.cases.map((known) => getName(scenario, known)));
    console.error(`unknown case ${only}; expected one of: ${names.join(', ')}`);
    return 2;
  }
  const scripts = { ...programs, profiles: profile && resolve(profile) };
  console.log(`${machineLine(machine())}, seed ${seed}`);
  let met = 0;
  for (const scenario of scenarios) {
    const { usualSize, unit, cases } = scenario;
    const title = `${usualSize} and ${SIZE_FACTOR * usualSize} ${unit}`;
    console.log(`\n${cells(title, ['usual ms', 'large ms', 'ratio', 'limit'])}`);
    await useFixtures(scenario, scripts, seed, async (usual, large) => {
      for (const selected of cases) if (await runCase(getName(scenario, selected), selected, usual, large)) met++;
    }).catch((error: unknown) => console.log(`${scenario.name} FAILED: ${describeError(error)}`));
  }
  if (profile !== undefined) for (const text of describeProfiles(profile)) console.log(text);
  const total = scenarios.flatMap(({ cases }) => cases).length;
  console.log(`\n${met} of ${total} limits met`);
  return met === total ? 0 : 1;
}
