/** Checks the schedule that docs/guide/recover.md, "The authority's key", gives a fleet with carried ledgers. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ClusterPolicy } from '@secagg/schema';
import { DAY_MS } from '@secagg/schema/internal';
import { Fleet } from '../support/fleet';
import { readExamples } from './support/runbook';

const DEFAULT_PERIOD_MS = DAY_MS / 4;
const runbook = readFileSync(join(__dirname, '../../docs/guide/recover.md'), 'utf8');
const fleet = new Fleet();
const readPolicy = (): ClusterPolicy => fleet.directory.policy().clusters[0];

beforeAll(async () => {
  const option = /passing `(--every-s \d+)` to `fleet init`/.exec(runbook)?.[1];
  await fleet.initialise({ options: `--models m --cluster eu ${option}`, isScheduled: true });
  await fleet.startCoordinator();
});
afterAll(() => fleet.close());

it('can pay for its rounds while a carried charge counts', () => {
  const { budget_rho_units: budget, budget_window_days: days, max_round_rho_units: cost, periods } = readPolicy();
  const costOfWindow = (periodMs: number): number => Math.ceil(((days + 1) * DAY_MS) / periodMs) * cost;
  const remaining = budget - costOfWindow(DEFAULT_PERIOD_MS);
  expect(costOfWindow(DEFAULT_PERIOD_MS)).toBeGreaterThan(remaining);
  expect(costOfWindow(Number(periods?.min_ms))).toBeLessThan(remaining);
});

it('returns to the default period with the printed commands', async () => {
  for (const { line } of readExamples("The authority's key").at(-1) ?? [])
    await fleet.operate(line.replace('secagg ', '').replace('CLUSTER', 'eu'));
  expect(readPolicy().periods?.min_ms).toBe(DEFAULT_PERIOD_MS);
});
