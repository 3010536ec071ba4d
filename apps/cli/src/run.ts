import { ignoreBrokenPipe } from '@secagg/host';
import { getWorkerContext } from './installed/target';
import { type Output } from './output';
import { runCli } from './program';

export const createProcessOutput = (): Output => ({
  // A pseudo-terminal without a size reports zero columns.
  columns: process.stdout.isTTY ? process.stdout.columns || 80 : getWorkerContext()?.columns,
  out: (text) => process.stdout.write(`${text}\n`),
  err: (text) => process.stderr.write(`${text}\n`),
});

/** Runs the command line with the streams of this process. */
export async function run(args: readonly string[]): Promise<void> {
  ignoreBrokenPipe();
  process.exitCode = await runCli(args, createProcessOutput());
}
