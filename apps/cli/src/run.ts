import { tolerateClosedOutput } from '@secagg/host/closed-output';
import { type Output, sanitiseOutput } from './base/output';
import { isOverviewRequest, printOverview } from './commands/help';
import { type Selection } from './target/selection';

/** What the command's process has received from the step that chose its user. */
export interface RunContext extends Pick<Output, 'columns' | 'flushFiles'> {
  readonly selection?: Selection;
}

export const createProcessOutput = ({ columns, flushFiles }: RunContext = {}): Output => ({
  // A pseudo-terminal without a size reports zero columns.
  columns: process.stdout.isTTY ? process.stdout.columns || 80 : columns,
  flushFiles,
  out: (text) => process.stdout.write(`${text}\n`),
  err: (text) => process.stderr.write(`${text}\n`),
});

/** Runs the command line with the streams of this process. */
export async function run(args: readonly string[], context: RunContext): Promise<void> {
  tolerateClosedOutput();
  const output = createProcessOutput(context);
  if (isOverviewRequest(args)) return printOverview(args, sanitiseOutput(output));
  const { runCli } = await import('./program');
  process.exitCode = await runCli(args, output, context.selection);
}
