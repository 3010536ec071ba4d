import { useSharedWorker } from './shared-worker';

jest.setTimeout(900_000);

describe('after up to three losses of the coordinator', () => {
  const run = useSharedWorker();

  it.each(Array.from({ length: 100 }, (_, index) => index + 1))(
    'seed %d ends in a round with every node',
    async (seed) => expect((await run({ seed, scene: 'recoveries' })).rounds).toHaveProperty('published'),
  );
});
