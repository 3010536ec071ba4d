/** Runs sequences of losses of the coordinator. recoveries.scheduled.spec.ts runs 100 of them. */
import { RECOVERY_BUGS } from '../src/mutations';
import { useSharedWorker } from './shared-worker';

jest.setTimeout(900_000);

const scene = 'recoveries';

describe('after several losses of the coordinator', () => {
  const run = useSharedWorker();

  it.each([
    ['an offline router that is out of reach', 11, 'out_of_reach'],
    ['routers that are ahead of the coordinator', 9, 'coordinator_behind'],
  ])('follows the remedy for %s', async (_, seed, reason) =>
    expect((await run({ seed, scene })).rounds).toHaveProperty(reason),
  );
});

describe.each([
  { ...RECOVERY_BUGS[0], seed: 9, problem: 'without a remedy, got 0' },
  { ...RECOVERY_BUGS[1], seed: 6, problem: 'without a remedy, got 3' },
  { ...RECOVERY_BUGS[2], seed: 36, problem: 'which is from before the recovery' },
])('the sequence that detects whether $name', ({ seed, problem, ...mutation }) => {
  const [run, runWithBug] = [useSharedWorker(), useSharedWorker([mutation])];

  it('passes without the bug', async () => expect((await run({ seed, scene })).rounds).toHaveProperty('published'));

  it('fails with the bug', () => expect(runWithBug({ seed, scene })).rejects.toThrow(problem));
});
