/** Runs `owners-fleet.mjs` in a project with the packed packages, and describes its expected output. */
import { join } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { workspace } from './examples';
import { runScript } from './packed-project';

const FORGER = 'forge-contribution.cjs';

/** Leaves every import to the project, which has the packed packages and the bundled forger. */
const keepImports: Plugin = {
  name: 'keep-imports',
  setup: ({ onResolve }) =>
    onResolve({ filter: /./ }, ({ kind, path }) =>
      kind === 'entry-point' ? undefined : { path: path.startsWith('.') ? `./${FORGER}` : path, external: true },
    ),
};

export async function runOwnersFleet(
  directory: string,
  format: 'esm' | 'cjs',
  transport: 'direct' | 'messages',
  rounds: number,
): Promise<unknown> {
  const outfile = join(directory, `owners-fleet.${format === 'esm' ? 'mjs' : 'cjs'}`);
  const options = { bundle: true, platform: 'node', tsconfig: join(workspace, 'tsconfig.base.json') } as const;
  await build({
    ...options,
    entryPoints: [join(__dirname, 'forge-contribution.ts')],
    outfile: join(directory, FORGER),
    define: { 'import.meta.url': '__filename' },
  });
  await build({
    ...options,
    entryPoints: [join(__dirname, 'owners-fleet.mjs')],
    format,
    outfile,
    plugins: [keepImports],
  });
  return JSON.parse(await runScript(directory, outfile, transport, String(rounds)));
}

/** The rate's tolerance of 0.05, and each pair's distance from the minimum, exceed ten standard errors. */
export const describeOwnersRounds = (rounds: number): object => ({
  results: Array.from({ length: rounds }, (_, i) => i + 1).map((round) => ({
    routers: round === 2 || round % 10 === 3 ? 5 : 6,
    rate: expect.closeTo(0.9, 1),
    published: ['gpt-4:code'],
    closed: ['private:code'],
    ...(round === 2 && { invalidSenders: ['router-5'] }),
  })),
  failures: ['secure_agg_failures_total{reason="validation_error"} 1'],
});
