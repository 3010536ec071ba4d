/**
 * Each argument or option that takes a path or a URL declares its role through its parser. Root reads the roles to
 * choose a command's user and to pass it files, but never runs the parsers, because some of them read files.
 */
import { checkOutputFile } from './files';
import { parseText, serviceUrl } from './parse';

export interface Role {
  /**
   * - `selector` names the target without being a path, so the command does not fall back on an installed service.
   * - `fleet` is the fleet directory, and `place` is any other directory or file in which the command works. Both
   *   select the target and the user.
   * - `coordinator` is a URL that must serve the fleet that the command changes.
   * - `cluster` is a name in the target's fleet directory.
   * - `input`, `output` and `edit` are files that the command reads, writes, or reads and replaces.
   * - `retained` is a file whose path the command stores in a service's settings, so a copy would not do.
   * - `destination` is a URL that the command contacts, and `value` is any other text. Neither affects the target.
   */
  readonly kind:
    | 'selector'
    | 'fleet'
    | 'place'
    | 'coordinator'
    | 'cluster'
    | 'input'
    | 'output'
    | 'edit'
    | 'retained'
    | 'destination'
    | 'value';
  /** The file is also a selector. */
  readonly selects?: true;
  /** The text that precedes the path, such as `@`. */
  readonly prefix?: string;
  /** The path is a directory, in which the command opens only this file. */
  readonly member?: string;
  /** The command also edits the file whose name has this suffix. */
  readonly companion?: string;
}

/** The other words of the command line, on which a role can depend. */
export interface Words {
  readonly operands: readonly string[];
  has(option: string): boolean;
}

export interface Declaration {
  /** @param index the position among the operands */
  readonly chooseRole: (text: string, words: Words, index: number) => Role;
  /** Returns the path that the command uses if the parameter is omitted, unless Commander has that default. */
  readonly findDefault?: (words: Words) => string | undefined;
}

/** Returns a parser that declares a role. */
export const withRole = <Args extends unknown[], Value>(
  role: Role['kind'] | Declaration['chooseRole'],
  parse: (...args: Args) => Value,
  findDefault?: Declaration['findDefault'],
): ((...args: Args) => Value) & Declaration =>
  Object.assign((...args: Args) => parse(...args), {
    chooseRole: typeof role === 'string' ? () => ({ kind: role }) : role,
    findDefault,
  });

/** Extends a parser to an argument that takes several values. */
export const several =
  (parse: (text: string) => string) =>
  (text: string, before: string[] = []): string[] => [...before, parse(text)];

export const isUrl = (where: string): boolean => /^(https?:\/\/|unix:\/)/.test(where);

/** Rejects a directory or a stream before the command signs or changes anything. */
export const parseOutputFile = (text: string): string => checkOutputFile(parseText(text));

export const inputFile = withRole('input', parseText);
export const outputFile = withRole('output', parseOutputFile);
export const retainedFile = withRole('retained', parseText);
export const placePath = withRole('place', parseText);
export const targetUrl = withRole('selector', serviceUrl);
export const destinationUrl = withRole('destination', serviceUrl);
/** For a verifier, the trusted key is the whole target. */
export const selectingFile = withRole(() => ({ kind: 'input', selects: true }), parseText);
