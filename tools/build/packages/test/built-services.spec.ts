/** Checks the directories in dist/apps, from which a service can be installed on its own. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { workspace } from './examples';
import { runScript } from './packed-project';

interface Manifest {
  readonly version: string;
  readonly dependencies: Record<string, string>;
  readonly packages: Record<string, { version: string }>;
}

const readManifest = (...path: string[]): Manifest =>
  JSON.parse(readFileSync(join(workspace, ...path), 'utf8')) as Manifest;
const { version } = readManifest('package.json');

describe.each([
  { service: 'coordinator', usesPostgres: true },
  { service: 'router-node', usesPostgres: false },
  { service: 'parent', usesPostgres: false },
] as const)('$service', ({ service, usesPostgres }) => {
  const read = (file: string): Manifest => readManifest('dist/apps', service, file);

  it("has the release's version in its manifests and in --version", async () => {
    expect([read('package.json').version, read('package-lock.json').packages[''].version]).toEqual([version, version]);
    expect(await runScript(workspace, findShippedProgram(service), '--version')).toBe(`${version}\n`);
  });

  it('installs the PostgreSQL client only if it can use it', () => {
    expect(read('package.json').dependencies).toHaveProperty('express');
    expect('node_modules/pg' in read('package-lock.json').packages).toBe(usesPostgres);
  });
});
