import { disableSymptom, HIDDEN_ENCRYPTION, IGNORED_DECLINES, SYMPTOMS } from '../src/mutations';
import { useSharedWorker } from './shared-worker';

jest.setTimeout(1_800_000);

describe("each node's status", () => {
  const run = useSharedWorker();

  it.each([1, 2, 3, 4, 5, 6])('matches the truth with the faults of seed %d', async (seed) => {
    expect((await run({ seed, scene: 'status-faults', rounds: 4 })).rounds.published).toBe(6);
  });

  it.each([11, 12, 13, 14, 15, 16, 17, 18, 19, 20])(
    'predicts the next round with the faults of seed %d',
    async (seed) => {
      expect((await run({ seed, scene: 'status-next-round' })).rounds.published).toBe(1);
    },
  );

  it('shows the loss if replaced nodes delay the period', async () => {
    expect((await run({ seed: 1, scene: 'status-late-period' })).rounds).toEqual({ published: 3, aborted: 1 });
  });

  it('has no problem in a healthy fleet over two weekends', async () => {
    expect((await run({ seed: 1, scene: 'status-weekends' })).rounds).toEqual({ published: 40, aborted: 0 });
  });
});

describe.each([
  ...SYMPTOMS.map((reason) => ({ ...disableSymptom(reason), problem: `expected ${reason} with severity` })),
  { ...IGNORED_DECLINES, problem: 'expected can_succeed to be false' },
  { ...HIDDEN_ENCRYPTION, problem: 'expected the account of round 1' },
])('when $name', ({ problem, ...mutation }) => {
  const run = useSharedWorker([mutation]);

  it('fails', async () => {
    await expect(run({ seed: 1, scene: mutation.scene })).rejects.toThrow(problem);
  });
});
