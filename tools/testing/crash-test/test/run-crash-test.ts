/** Runs the crash test on the current sources, optionally with a patched service. */
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundled } from '@secagg/testbed/bundles';
import { crashTest } from '../src/crash-test';
import { type Scripts } from '../src/create-fixture';
import { parseCommandLine } from '../src/options';

type Replacements = readonly [from: RegExp, to: string][];

export const bundleScripts = async (): Promise<Scripts> => ({
  coordinator: await bundled('coordinator'),
  routerNode: await bundled('router-node'),
  cli: await bundled('cli'),
});

/** Returns the report and the printed lines. */
export async function runCrashTest(args: readonly string[], patched: Partial<Scripts> = {}) {
  const printed: string[] = [];
  const scripts = { ...(await bundleScripts()), ...patched };
  const report = await crashTest(parseCommandLine(args), { scripts, print: (text) => printed.push(text) });
  return { ...report, printed };
}

/** Kills a patched service at the matching crash points, and returns the problems that the crash test reports. */
export async function findProblems(service: keyof Scripts, replacements: Replacements, only: string): Promise<string> {
  // Place the copy next to the original, so that its packages still resolve.
  const original = join((await bundleScripts())[service], '..');
  const directory = join(original, `../patched-${process.pid}`);
  const temporary = [directory, `${directory}.compiled`];
  try {
    cpSync(original, directory, { recursive: true });
    patchBundle(directory, replacements);
    const args = ['--matrix', '--only', only, '--seed', 'ci'];
    const { problems, printed } = await runCrashTest(args, { [service]: join(directory, 'main.js') });
    temporary.push(...printed.flatMap((line) => /databases and logs are in (.*)/.exec(line)?.[1] ?? []));
    return problems.join('\n');
  } finally {
    for (const path of temporary) rmSync(path, { recursive: true, force: true });
  }
}

function patchBundle(directory: string, replacements: Replacements): void {
  const files = readdirSync(directory).flatMap((name) => (name.endsWith('.cjs') ? join(directory, name) : []));
  for (const [from, to] of replacements) {
    const found = files.filter((file) => from.test(readFileSync(file, 'utf8')));
    if (found.length !== 1) throw new Error(`expected 1 file that matches ${from}, got ${found.length}`);
    writeFileSync(found[0], readFileSync(found[0], 'utf8').replace(from, to));
  }
}
