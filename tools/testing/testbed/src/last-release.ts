/** Provides the binaries of the last release for compatibility tests. `tools/build/keep-release.mjs` archives them. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';

interface Release {
  readonly commit: string;
  /** File contents by path. The first path segment is the program's name. */
  readonly files: Readonly<Record<string, string>>;
  /** The exports of each library, including the members of its types. */
  readonly exported: Readonly<Record<string, readonly string[]>>;
}

const kept = (): Release =>
  JSON.parse(brotliDecompressSync(readFileSync(join(__dirname, '../last-release.json.br'))).toString()) as Release;

/**
 * Extracts the release to a directory in which its imports resolve. Returns a function that gives a program's main
 * script.
 */
export function lastRelease(): (program: 'coordinator' | 'router-node' | 'parent' | 'cli') => string {
  const { commit, files } = kept();
  const directory = join(
    __dirname,
    '../../../../node_modules/.cache/secagg-tests/releases',
    `${commit}-${process.pid}`,
  );
  for (const [path, text] of Object.entries({ ...files, 'package.json': '{ "type": "module" }' })) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
  return (program) => join(directory, program, 'main.js');
}

export const releasedNames = (): Release['exported'] => kept().exported;
