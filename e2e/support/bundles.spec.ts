import { existsSync } from 'node:fs';
import { bundled } from '@secagg/testbed/bundles';

it('builds several programs that are requested concurrently', async () => {
  const programs = await Promise.all([bundled('parent'), bundled('cli')]);
  expect(programs.filter(existsSync)).toHaveLength(2);
});
