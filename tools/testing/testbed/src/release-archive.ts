/** Reads the archives that `tools/build/keep-release.mjs` writes. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';

export interface Release {
  readonly commit: string;
  /** File contents by path. The first path segment is the program's name. */
  readonly files: Readonly<Record<string, string>>;
}

export type FindProgram = (program: 'coordinator' | 'router-node' | 'parent' | 'cli') => string;

function readArchive(release: string, workspace: string): Release {
  const archive = readFileSync(join(workspace, `tools/testing/testbed/releases/${release}.json.br`));
  return JSON.parse(brotliDecompressSync(archive).toString()) as Release;
}

/**
 * Extracts a release, and returns a function that gives a program's main script.
 * @param parent a directory in which the programs' imports resolve
 */
export function extractArchive(
  release: string,
  workspace: string,
  parent: string = join(workspace, 'node_modules/.cache/secagg-tests/releases'),
): FindProgram {
  const { commit, files } = readArchive(release, workspace);
  const directory = join(parent, `${commit}-${process.pid}`);
  for (const [path, text] of Object.entries({ ...files, 'package.json': '{ "type": "module" }' })) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
  return (program) => join(directory, program, 'main.js');
}
