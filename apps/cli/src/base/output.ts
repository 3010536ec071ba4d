import { type TypedCommand } from '@secagg/host/typed-command';

/** A command's standard output and standard error. */
export interface Output {
  out(text: string): void;
  err(text: string): void;
  /** The width of the terminal, or undefined if standard output is a pipe or a file. */
  readonly columns?: number;
  /** If the command works on copies, waits until the files that it has written so far are at their real paths. */
  readonly flushFiles?: () => Promise<void>;
}

/**
 * An action returns a {@link CommandResult}, an {@link ErrorReport}, a value to print as JSON, or undefined to print
 * nothing. `runCli` adds `--json` to every command. On a terminal, the command's form presents the result.
 * @template Result the JSON value, as the command's form declares it
 * @template Target the type of the command's target, which belongs to a higher layer
 */
export type Command<
  Result,
  Arguments extends unknown[] = [],
  Options = { readonly json?: true },
  Target = unknown,
> = TypedCommand<
  Arguments,
  Options,
  [CommandOutput<Result>, Target],
  Printable<Result> | void | Promise<Printable<Result> | void>
>;

/** A bare value has no `json`, so that a wrapper cannot pass for a result whose fields are all optional. */
type Printable<Result> = (Result & { readonly json?: never }) | CommandResult<Result> | ErrorReport;

export interface CommandOutput<Result = never> extends Output {
  /** True if standard output is a terminal and `--json` is absent. */
  readonly isReadable: boolean;
  /** Prints a result immediately, for a command that continues to run. */
  readonly print: (result: Result) => void;
}

/** Matches characters that could move the terminal's cursor or hide text. Some output comes from untrusted services. */
const CONTROL_CHARACTERS = /[^\P{Cc}\n\t]|[\u202a-\u202e\u2066-\u2069]/gu;

/** Matches an invitation, which an error would repeat if it is passed in place of another argument. */
const INVITATION = /secagg[12]-[\w-]{32,}/g;

/** Wraps an output to replace control characters, and invitations in errors. */
export const sanitiseOutput = ({ out, err, ...rest }: Output): Output => ({
  ...rest,
  out: (text) => void out(text.replace(CONTROL_CHARACTERS, '\ufffd')),
  err: (text) => void err(text.replace(CONTROL_CHARACTERS, '\ufffd').replace(INVITATION, '[invitation]')),
});

/**
 * A command's result. The text is printed if there is one, unless `--json` is given and there is a JSON value. Any
 * failure is thrown after printing.
 */
export class CommandResult<Json = object> {
  constructor(
    readonly json: Json | undefined,
    readonly text?: string,
    readonly failure?: Error,
  ) {}
}

/** An error that a command prints as JSON in place of its result, and then throws. It never reaches the command's form. */
export class ErrorReport {
  /** @param text replaces the JSON unless `--json` is given */
  constructor(
    readonly json: object,
    readonly failure: Error,
    readonly text?: string,
  ) {}
}

/** Returns one line for each row, with the cells padded to the width of their column. */
export function alignColumns(rows: readonly (readonly string[])[]): string[] {
  const widths = rows[0].map((_, column) => rows.reduce((width, row) => Math.max(width, row[column].length), 0));
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column]))
      .join('  ')
      .trimEnd(),
  );
}

export interface WithWarnings {
  readonly warnings?: string[];
}

/** Appends to the `warnings` of a JSON result, and omits the field if there are none. */
export const addWarnings = <Result extends object>(
  result: Result,
  warnings: readonly string[],
): Result & WithWarnings =>
  warnings.length === 0
    ? result
    : { ...result, warnings: [...new Set([...((result as WithWarnings).warnings ?? []), ...warnings])] };

/** An error that the user can fix. It is shown without a stack trace. */
export class CommandError extends Error {
  override readonly name: string = 'CommandError';
}

/** An invalid combination of arguments and options. */
export class UsageError extends CommandError {
  override readonly name = 'UsageError';
}

/**
 * Exits a command with a specific status after it has printed its output. The cause, if any, is printed as an error.
 */
export class ExitWithStatus extends Error {
  override readonly name = 'ExitWithStatus';

  constructor(
    readonly status: number,
    cause?: unknown,
  ) {
    super(`exit status ${status}`, { cause });
  }
}

/** Formats a count with a noun whose plural ends in "s". */
export const pluralise = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`;
