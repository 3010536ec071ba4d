/** The result of a successful verification. A failed verification exits with status 1 instead. */
import { SecaggError } from '@secagg/schema';
import { CommandResult, ErrorReport } from '../base/output';

export interface Verdict<Json = object> {
  /** The output for `--json`. */
  readonly json: Json;
  /** The human-readable output. */
  readonly text: string;
}

/**
 * Runs a verification and prefixes its result or error with the verdict.
 * @param words the verdict's JSON field and the error prefix, such as `verified` and `NOT VERIFIED`
 */
export async function runVerification<Json extends object>(
  [name, no]: readonly [string, string],
  check: () => Promise<Verdict<Json>>,
): Promise<CommandResult<Json> | ErrorReport> {
  try {
    const { json, text } = await check();
    return new CommandResult({ [name]: true, ...json }, text);
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    const { code, message, details } = error;
    const { part, file, party } = details;
    const where = file ?? part;
    const failure = `${no}: ${typeof where === 'string' ? `${where}: ` : ''}${message}`;
    return new ErrorReport(
      { [name]: false, code, message, part, file, party },
      new SecaggError(code, failure, details),
      '',
    );
  }
}
