/** Runs the CLI in this process. */
import { getLocalHost } from '../../src/system/installed-services';
import { runCli } from '../../src/program';
import { CommandLine } from '../../src/target/command-line';
import { resolveTargets } from '../../src/target/resolve';
import { Target } from '../../src/target/target';
import { createProgram } from './whole-program';

async function run(args: readonly string[], columns?: number): Promise<{ status: number; out: string; err: string }> {
  const lines = { out: [] as string[], err: [] as string[] };
  const status = await runCli(args, {
    columns,
    out: (text) => lines.out.push(text),
    err: (text) => lines.err.push(text),
  });
  return { status, out: lines.out.join('\n'), err: lines.err.join('\n') };
}

export const secagg = (...args: string[]) => run(args);

/** Runs a command as if its output were a terminal. */
export const onTerminal = (...args: string[]) => run(args, 120);

/** Runs a command, asserts that it succeeds, and returns its JSON output. */
export const json = async (...args: string[]) => {
  const { status, out, err } = await secagg(...args);
  expect({ status, err }).toEqual({ status: 0, err: '' });
  return JSON.parse(out) as Record<string, unknown>;
};

/** Returns the target that a command would have in this process's directory and environment. */
export function findTarget(...args: string[]): Target {
  const line = CommandLine.parse(createProgram({ out: () => undefined, err: () => undefined }), [
    'status',
    ...args,
  ]) as CommandLine;
  const [{ selection }] = resolveTargets({ line, host: getLocalHost(), directory: process.cwd(), services: [] });
  return new Target(selection, process.env);
}
