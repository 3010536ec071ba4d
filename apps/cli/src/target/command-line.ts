/** Splits a command line without running the parsers of its values, and finds the role of each value. */
import { type Argument, Command, CommanderError, Option } from 'commander';
import { type Declaration, type Role, type Words } from '../base/parameter-roles';
import { AUTHORITY, NO_TARGET, type Scope, type ScopeDeclaration } from './scope';

/** An operand, or one occurrence of an option. */
interface Word {
  /** The option's name without its dashes. */
  readonly option?: string;
  readonly text?: string;
}

export interface Parameter extends Word, Role {
  readonly text: string;
  /** False for the default of a parameter that the user has omitted. */
  readonly isGiven: boolean;
}

export const findDeclaration = (definition: Option | Argument | undefined): Declaration | undefined =>
  definition?.parseArg && 'chooseRole' in definition.parseArg ? (definition.parseArg as never) : undefined;

/** Returns the words that follow `secagg`, such as `fleet init`. */
export const getFullName = (child: Command): string =>
  child.parent?.parent ? `${getFullName(child.parent)} ${child.name()}` : child.name();

export class CommandLine implements Words {
  private constructor(
    readonly command: Command & { readonly scope?: ScopeDeclaration },
    private readonly options: readonly Word[],
    readonly operands: readonly string[],
    private readonly unknown: readonly string[],
    private readonly hasSeparator: boolean,
  ) {}

  /** Returns undefined if the arguments run no command, because they request help or lack a value. */
  static parse(program: Command, args: readonly string[]): CommandLine | undefined {
    if (program.commands.length > 0) {
      // Commander also accepts the separator before the name of a command.
      const [name, ...rest] = args[0] === '--' ? [args[1], '--', ...args.slice(2)] : args;
      const child = program.commands.find((command) => command.name() === name);
      return child && CommandLine.parse(child, rest);
    }
    const parser = new Command().exitOverride().configureOutput({ writeErr: () => undefined });
    const options: Word[] = [];
    for (const known of program.options) {
      const option = known.name();
      parser.addOption(new Option(known.flags));
      parser.on(`option:${option}`, (text?: string | null) => options.push({ option, text: text ?? undefined }));
    }
    try {
      const { operands, unknown } = parser.parseOptions([...args]);
      if (unknown.some((word) => ['--help', '-h', '--version'].includes(word))) return undefined;
      return new CommandLine(program, options, operands, unknown, args.includes('--'));
    } catch (error) {
      if (error instanceof CommanderError) return undefined;
      throw error;
    }
  }

  has(name: string): boolean {
    return this.options.some(({ option }) => option === name);
  }

  /** Returns the option that declares a role, whether or not the user has passed it. */
  findOption(kind: Role['kind']): Option | undefined {
    return this.command.options.find((option) => findDeclaration(option)?.chooseRole('', this, -1).kind === kind);
  }

  get scope(): Scope {
    const { scope = this.findOption('fleet') ? AUTHORITY : NO_TARGET } = this.command;
    return typeof scope === 'function' ? scope(this) : scope;
  }

  /** Lists the values that have a role, including the default paths. */
  get parameters(): Parameter[] {
    return this.listWords().filter((word) => 'kind' in word);
  }

  /** Returns the value of a parameter on the command line. If an option is repeated, its last value applies. */
  get(kind: Role['kind']): string | undefined {
    return this.parameters.findLast((parameter) => parameter.kind === kind && parameter.isGiven)?.text;
  }

  /** @param replace returns the new text of a parameter. A default is added only if it changes. */
  toArguments(replace: (parameter: Parameter) => string): string[] {
    const words = this.listWords().flatMap((word): Word | [] => {
      if (!('kind' in word)) return word;
      const text = replace(word);
      return word.isGiven || text !== word.text ? { option: word.option, text } : [];
    });
    const options = words.flatMap(({ option, text }) =>
      option === undefined ? [] : text === undefined ? `--${option}` : `--${option}=${text}`,
    );
    const operands = words.flatMap(({ option, text = '' }) => (option === undefined ? text : []));
    const isSeparated = this.hasSeparator && this.unknown.length === 0;
    // The operands come first if possible, because an option with an optional value would consume one.
    const ordered = isSeparated ? [...options, '--', ...operands] : [...operands, ...options];
    return [...getFullName(this.command).split(' '), ...ordered, ...this.unknown];
  }

  private listWords(): (Word | Parameter)[] {
    const { options, registeredArguments: declared } = this.command;
    const describe = (word: Word, definition: Option | Argument | undefined, isGiven: boolean, index = -1) => {
      const declaration = findDeclaration(definition);
      const text: unknown = isGiven ? word.text : (declaration?.findDefault?.(this) ?? definition?.defaultValue);
      if (!declaration || typeof text !== 'string') return isGiven ? [word] : [];
      return [{ ...word, ...declaration.chooseRole(text, this, index), text, isGiven }];
    };
    const variadic = declared.find((argument) => argument.variadic);
    const findOption = ({ option }: Word): Option | undefined => options.find((known) => known.name() === option);
    return [
      ...this.operands.flatMap((text, index) => describe({ text }, declared[index] ?? variadic, true, index)),
      ...describe({}, declared[this.operands.length], false, this.operands.length),
      ...this.options.flatMap((word) => describe(word, findOption(word), true)),
      ...options.flatMap((known) => (this.has(known.name()) ? [] : describe({ option: known.name() }, known, false))),
    ];
  }
}
