/** Runs the scripts that npm-scripts.full.spec.ts only starts, because their real runs are slow. */
import { SCHEDULED_RUNS } from '../src/script-runs';
import { run, runScript } from './run-script';

jest.setTimeout(1_500_000);

beforeAll(() => run('npm run build'));

it.each(Object.entries(SCHEDULED_RUNS))('runs the %s script', async (name, { args, prints }) => {
  expect(await runScript(name, args)).toMatch(prints);
});
