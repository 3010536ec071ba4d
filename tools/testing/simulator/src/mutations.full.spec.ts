import { join } from 'node:path';
import { listPatches, mutations } from './mutations';
import { applyPatches } from './platform/patches';

const workspace = join(__dirname, '../../../..');

describe('injected bugs', () => {
  it.each(mutations.map((mutation) => [mutation.name, mutation] as const))(
    'applies to the current source: %s',
    (_name, mutation) => {
      expect(applyPatches(workspace, listPatches(mutation)).get(mutation.file)).toContain(mutation.replace);
    },
  );
});
