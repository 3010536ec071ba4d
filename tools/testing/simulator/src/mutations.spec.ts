import { join } from 'node:path';
import { mutations, createMutationPlugin } from './mutations';

const workspace = join(__dirname, '../../../..');

describe('injected bugs', () => {
  it.each(mutations.map((mutation) => [mutation.name, mutation] as const))(
    'applies to the current source: %s',
    (_name, mutation) => {
      const loaded: string[] = [];
      const onLoad = (_filter: unknown, load: () => { contents: string }) => loaded.push(load().contents);
      void createMutationPlugin(workspace, mutation).setup({ onLoad } as never);
      expect(loaded).toEqual([expect.stringContaining(mutation.replace)]);
    },
  );
});
