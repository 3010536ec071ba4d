/** Stores the recommended fleet of the archived release on each database, for `tools/build/keep-release.mjs`. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { extractArchive, findRelease } from '../release-archive';
import { type Recipe, recordFleet } from './record';

const NODES = Array.from({ length: 5 }, (_, i) => `router-${i}`);
const RECOMMENDED: Recipe = {
  nodes: NODES,
  pair: { model: 'm', task: 'chat' },
  options: `--owners several --models m --tasks chat --nodes ${NODES.join()}`,
};

/**
 * Returns the files that it has written. It never replaces a stored fleet.
 * @throws Error if PostgreSQL is not installed
 */
export async function recordRelease(workspace: string): Promise<string[]> {
  const server = TestPostgres.start();
  if (!server) throw new Error('cannot store the fleets of a release: PostgreSQL is not installed');
  try {
    const { version } = findRelease(workspace);
    const findProgram = extractArchive(workspace);
    // The recording cannot skip a period on the database's clock.
    const onPostgres = {
      ...RECOMMENDED,
      options: `${RECOMMENDED.options} --dev`,
      databaseUrl: server.createDatabase(),
    };
    const written: string[] = [];
    for (const [name, recipe] of Object.entries({ [version]: RECOMMENDED, [`${version}-postgres`]: onPostgres })) {
      const file = join(workspace, `tools/testing/testbed/stored-fleets/${name}.br`);
      if (existsSync(file)) continue;
      writeFileSync(file, await recordFleet(findProgram, recipe));
      written.push(file);
    }
    return written;
  } finally {
    server.stop();
  }
}
