/** Formats a command's result for a terminal. */
import { type CommandResult, type WithWarnings } from '../base/output';
import { type Invocation, type Step, type TerminalForm } from './form';
import { formatFields, wrap } from '../base/text-layout';
import { nameClusterOptions } from './suggestions';

const MAX_WIDTH = 120;

export function formatSummary<Result extends object>(
  form: TerminalForm<Result>,
  { json, text, failure }: CommandResult<Result>,
  invocation: Invocation,
  columns: number,
): string {
  // A script or a CSV file has no JSON form, and must stay as it is.
  if (json === undefined) return text ?? '';
  if (text !== undefined && failure) return nameClusterOptions(text, invocation);
  const width = Math.min(columns, MAX_WIDTH);
  // A list has no fields, so its form presents all of it.
  const result: WithWarnings = Array.isArray(json) ? {} : json;
  const { title = '', fields, verbatim = '', next } = form(json, invocation);
  const blocks =
    text && !fields
      ? [[nameClusterOptions(text, invocation)]]
      : [
          failure ? [] : wrap(title, width),
          formatFields({ ...result, ...fields, warnings: undefined }, width),
          [verbatim],
          (result.warnings ?? []).flatMap((warning) => formatWarning(warning, width)),
        ];
  if (next && !failure) blocks.push(formatStep(next, width));
  return blocks
    .map((lines) => lines.join('\n'))
    .filter((block) => block !== '')
    .join('\n\n');
}

/** A warning can continue with a command on a line of its own, which must stay whole. */
function formatWarning(warning: string, width: number): string[] {
  const [text, ...commands] = warning.split('\n');
  return [...wrap(`Warning: ${text}`, width), ...commands.map((command) => `  ${command}`)];
}

const formatStep = ([purpose, command]: Step, width: number): string[] =>
  command === undefined ? wrap(`Next, ${purpose}.`, width) : [...wrap(`Next, ${purpose}:`, width), `  ${command}`];
