import { ignoreBrokenPipe } from '@secagg/host';
import { runCli } from './program';

/** Runs the command line with the arguments and streams of this process. */
export async function run(): Promise<void> {
  ignoreBrokenPipe();
  process.exitCode = await runCli(process.argv.slice(2), {
    out: (text) => process.stdout.write(`${text}\n`),
    err: (text) => process.stderr.write(`${text}\n`),
  });
}
