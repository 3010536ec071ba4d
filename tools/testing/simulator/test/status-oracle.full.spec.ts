/** Compares each node's status with the truth. status-oracle.scheduled.spec.ts has the longer runs. */
import { disableSymptom } from '../src/mutations';
import { useSharedWorker } from './shared-worker';

jest.setTimeout(900_000);

describe("each node's status", () => {
  const run = useSharedWorker();

  it.each([
    ['has no problem in a healthy fleet', 'status-healthy', { published: 4, aborted: 0 }],
    ['has no problem while a quiet fleet doubles its period', 'status-quiet', { published: 3, aborted: 0 }],
    ['shows every symptom, and then recovers', 'status-every-fault', { published: 4, aborted: 2 }],
  ])('%s', async (_, scene, rounds) => expect((await run({ seed: 1, scene })).rounds).toEqual(rounds));

  it.each([1, 2, 3])('predicts the next round with the faults of seed %d', async (seed) => {
    expect((await run({ seed, scene: 'status-next-round' })).rounds.published).toBe(1);
  });

  it('matches the truth with a random combination of faults', async () => {
    expect((await run({ seed: 100, scene: 'status-faults', rounds: 1 })).rounds.published).toBe(3);
  });
});

describe('when nodes do not report their losses', () => {
  const mutation = disableSymptom('requests_lost');
  const run = useSharedWorker([mutation]);

  it('fails', async () => {
    await expect(run({ seed: 1, scene: mutation.scene })).rejects.toThrow('is well, but has lost most of a period');
  });
});
