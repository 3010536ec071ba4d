/** Runs the crash test on the shipped programs, optionally with a patched service. */
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { buildFaultyService, findShippedProgram } from '@secagg/fixtures/programs';
import { type Plugin } from 'esbuild';
import { crashTest } from '../src/crash-test';
import { type Scripts } from '../src/create-fixture';
import { parseCommandLine } from '../src/options';

interface PlantedBug {
  readonly name: string;
  /** At most one edit for each source file. The text to find must occur exactly once. */
  readonly edits: readonly { file: string; find: string; replace: string }[];
}

export const findScripts = (): Scripts => ({
  coordinator: findShippedProgram('coordinator'),
  routerNode: findShippedProgram('router-node'),
  cli: findShippedProgram('cli'),
});

/** Returns the report and the printed lines. */
export async function runCrashTest(args: readonly string[], patched: Partial<Scripts> = {}) {
  const printed: string[] = [];
  const scripts = { ...findScripts(), ...patched };
  const report = await crashTest(parseCommandLine(args), { scripts, print: (text) => printed.push(text) });
  return { ...report, printed };
}

/** Kills a service with a planted bug at the matching crash points, and returns the problems that the test reports. */
export async function findProblems(service: 'coordinator' | 'router-node', bug: PlantedBug, only: string) {
  const script = await buildFaultyService(service, plantBug(bug));
  const scripts = service === 'coordinator' ? { coordinator: script } : { routerNode: script };
  const { problems, printed } = await runCrashTest(['--matrix', '--only', only, '--seed', 'ci'], scripts);
  const retained = printed.flatMap((line) => /databases and logs are in (.*)/.exec(line)?.[1] ?? []);
  for (const directory of retained) rmSync(directory, { recursive: true, force: true });
  return problems.join('\n');
}

function plantBug({ name, edits }: PlantedBug): Plugin {
  const sources = new Map<string, string>();
  for (const { file, find, replace } of edits) {
    const path = join(__dirname, '../../../..', file);
    const parts = readFileSync(path, 'utf8').split(find);
    if (parts.length !== 2) throw new Error(`cannot patch ${file}: expected 1 match, got ${parts.length - 1}`);
    sources.set(path, parts.join(replace));
  }
  return {
    name,
    setup: ({ onLoad }) =>
      onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const contents = sources.get(path);
        return contents === undefined ? undefined : { contents, loader: 'ts' };
      }),
  };
}
