/** Provides the programs of each release for compatibility tests. `tools/build/keep-release.mjs` archives them. */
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

/** The released commits, latest first. */
export const RELEASES = ['5bcfcde0', 'd4c6b0b7', '5fcc3919', 'c4b41d3e', '61420082', 'f2396c9b'] as const;
type ReleaseId = (typeof RELEASES)[number];
type FindProgram = (program: 'coordinator' | 'router-node' | 'parent' | 'cli') => string;

const findWorkspace = (): string => join(__dirname, '../../../..');

function readArchive(release: ReleaseId, workspace: string = findWorkspace()): Release {
  const archive = readFileSync(join(workspace, `tools/testing/testbed/releases/${release}.json.br`));
  return JSON.parse(brotliDecompressSync(archive).toString()) as Release;
}

/**
 * Extracts a release to a directory in which its imports resolve. Returns a function that gives a program's main
 * script.
 * @param workspace the repository's root, which a bundled tool must pass
 */
export function extractRelease(release: ReleaseId, workspace: string = findWorkspace()): FindProgram {
  const { commit, files } = readArchive(release, workspace);
  const directory = join(workspace, 'node_modules/.cache/secagg-tests/releases', `${commit}-${process.pid}`);
  for (const [path, text] of Object.entries({ ...files, 'package.json': '{ "type": "module" }' })) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
  return (program) => join(directory, program, 'main.js');
}

/** Extracts a release, and returns the path of its `@secagg/client` as a CommonJS module. */
export const extractClient = (release: ReleaseId): string =>
  join(dirname(extractRelease(release)('cli')), '../client/index.cjs');

export const lastRelease = (): FindProgram => extractRelease(RELEASES[0]);

export const releasedNames = (release: ReleaseId): Release['exported'] => readArchive(release).exported;
