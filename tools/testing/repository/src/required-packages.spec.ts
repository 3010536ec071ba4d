/** The project's requirements name these packages. Do not remove one because a tool reports it as unused. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './tree';

const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as Record<string, object>;

it.each([
  ['dependencies', ['express', 'prom-client', 'zod', 'libsodium-wrappers']],
  ['devDependencies', ['nx', '@nx/node', 'jest']],
])('lists the required packages in %s', (section, names) => {
  expect(Object.keys(manifest[section])).toEqual(expect.arrayContaining(names));
});
