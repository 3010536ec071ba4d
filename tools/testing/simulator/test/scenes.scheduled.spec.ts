import { scenes } from '../src/scenes';
import { useSharedWorker } from './shared-worker';

jest.setTimeout(600_000);

const run = useSharedWorker();

describe('the recommended fleet', () => {
  it.each([...Object.keys(scenes), 'period-faults'].map((scene, index) => ({ scene, seed: index + 1 })))(
    'passes the scene $scene',
    async (order) => expect((await run(order)).problems).toEqual([]),
  );
});
