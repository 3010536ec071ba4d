/** Formats a command's result for a terminal. */
import { type CommandResult, type WithWarnings } from '../output';
import { type Fields, hide, type Invocation, type Step, type TerminalForms } from './form';
import { DIAGNOSIS_FORMS } from './forms/diagnosis';
import { FLEET_FORMS } from './forms/fleet';
import { NODE_FORMS } from './forms/node';
import { OPERATION_FORMS } from './forms/operations';
import { PRIVACY_FORMS } from './forms/privacy';
import { ROUND_FORMS } from './forms/rounds';
import { formatFields, wrap } from './layout';
import { nameClusterOptions } from './suggestions';

/** Every command needs an entry, which summary.spec.ts checks against the command tree. */
export const TERMINAL_FORMS: TerminalForms = {
  ...DIAGNOSIS_FORMS,
  ...FLEET_FORMS,
  ...NODE_FORMS,
  ...OPERATION_FORMS,
  ...PRIVACY_FORMS,
  ...ROUND_FORMS,
};

const MAX_WIDTH = 120;

export function formatSummary(
  name: string,
  { json, text, failure }: CommandResult,
  invocation: Invocation,
  columns: number,
): string {
  // A script or a CSV file has no JSON form, and must stay as it is.
  if (text !== undefined && json === undefined) return text;
  if (text !== undefined && failure) return nameClusterOptions(text);
  const width = Math.min(columns, MAX_WIDTH);
  const result = (Array.isArray(json) ? { entries: json } : json) as Fields & WithWarnings;
  const { title = '', fields, verbatim = '', next } = TERMINAL_FORMS[name](result, invocation);
  const blocks =
    text && !fields
      ? [[nameClusterOptions(text)]]
      : [
          failure ? [] : wrap(title, width),
          formatFields({ ...result, ...fields, ...hide('warnings') }, width),
          [verbatim],
          (result.warnings ?? []).flatMap((warning) => wrap(`Warning: ${warning}`, width)),
        ];
  if (next && !failure) blocks.push(formatStep(next, width));
  return blocks
    .map((lines) => lines.join('\n'))
    .filter((block) => block !== '')
    .join('\n\n');
}

const formatStep = ([purpose, command]: Step, width: number): string[] =>
  command === undefined ? wrap(`Next, ${purpose}.`, width) : [...wrap(`Next, ${purpose}:`, width), `  ${command}`];
