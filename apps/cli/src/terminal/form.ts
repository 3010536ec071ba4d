/** Defines how a command presents its result on a terminal. */
import { type Target } from '../target/target';
import { type Fields } from '../base/text-layout';

/** A command's parsed arguments and options, and its target. */
export interface Invocation {
  readonly args: readonly unknown[];
  readonly options: Fields;
  readonly target: Target;
}

/** The next step. The purpose completes "Next, ...". A step has no command if it happens outside this shell. */
export type Step = readonly [purpose: string, command?: string];

export interface Summary {
  /** States what the command did. It is omitted if the command fails or has its own text. */
  readonly title?: string;
  /**
   * Replaces fields of the result, or hides them with undefined. All other fields are shown, and `warnings` cannot be
   * hidden. Without this property, a command that has its own text prints that text instead of the fields.
   */
  readonly fields?: Fields;
  /** Follows the fields without wrapping, so that the user can copy it. */
  readonly verbatim?: string;
  readonly next?: Step;
}

/** Summarises a command's JSON result. A form that reads no field of the result accepts any `object`. */
export type TerminalForm<Result> = (result: Result, invocation: Invocation) => Summary;

/** Maps a command's name, such as `fleet init`, to its form. Use it with `satisfies`, which retains each result type. */
export type TerminalForms = Readonly<Record<string, TerminalForm<never>>>;

/** The form of a command whose own text is complete, including any next step. */
export const ownText: TerminalForm<object> = () => ({});

/** Unlike `keyof`, includes the fields that only some members of a union have. */
type FieldName<Result> = Result extends unknown ? keyof Result & string : never;

export const hide = <Result = never>(...names: readonly NoInfer<FieldName<Result>>[]): Fields =>
  Object.fromEntries(names.map((name) => [name, undefined]));
