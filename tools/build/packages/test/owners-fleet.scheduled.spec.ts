/**
 * Runs the aggregator classes for 50 simulated days, which span several committees and more than one budget window.
 * This takes over a minute of CPU time. Run it with `npm test -- owners-fleet.scheduled`.
 */
import { usePackedProject } from './packed-project';
import { describeOwnersRounds, runOwnersFleet } from './run-owners-fleet';

const ROUNDS = 200;
const project = usePackedProject(['schema', 'crypto', 'dp-noise', 'metrics', 'protocol']);

it.each(['esm', 'cjs'] as const)('the classes run 200 rounds of the recommended fleet in %s', async (format) => {
  expect(await runOwnersFleet(project.directory, format, 'direct', ROUNDS)).toEqual(describeOwnersRounds(ROUNDS));
});
