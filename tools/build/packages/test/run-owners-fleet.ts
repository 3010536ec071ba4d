/** Runs `owners-fleet.mjs` in a project with the packed packages, and describes its expected output. */
import { join } from 'node:path';
import { build } from 'esbuild';
import { runScript } from './packed-project';

export async function runOwnersFleet(
  directory: string,
  format: 'esm' | 'cjs',
  transport: 'direct' | 'messages',
  rounds: number,
): Promise<unknown> {
  const outfile = join(directory, `owners-fleet.${format === 'esm' ? 'mjs' : 'cjs'}`);
  await build({ entryPoints: [join(__dirname, 'owners-fleet.mjs')], format, platform: 'node', outfile });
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
