import { ignoreBrokenPipe } from '@secagg/host';
import { runCli } from './program';

/** Runs the command line with the streams of this process. */
export async function run(args: readonly string[]): Promise<void> {
  ignoreBrokenPipe();
  process.exitCode = await runCli(args, {
    // A pseudo-terminal without a size reports zero columns.
    columns: process.stdout.isTTY ? process.stdout.columns || 80 : undefined,
    out: (text) => process.stdout.write(`${text}\n`),
    err: (text) => process.stderr.write(`${text}\n`),
  });
}
