/** Splits a command line without running the parsers of its values, because some of them read files. */
import { Command, CommanderError, Option } from 'commander';
import { getFullName } from '../command';

/** The index of an operand, or the name of an option without its dashes. */
export type Parameter = number | string;

export class CommandLine {
  private constructor(
    private readonly command: Command,
    private readonly options: Map<string, (string | undefined)[]>,
    readonly operands: string[],
    private readonly unknown: readonly string[],
    private readonly hasSeparator: boolean,
  ) {}

  /** Returns undefined if the arguments run no command, because they request help or lack a value. */
  static parse(program: Command, args: readonly string[]): CommandLine | undefined {
    const child = program.commands.find((command) => command.name() === args[0]);
    if (child) return CommandLine.parse(child, args.slice(1));
    if (program.commands.length > 0) return undefined;
    const parser = new Command().exitOverride().configureOutput({ writeErr: () => undefined });
    const options = new Map<string, (string | undefined)[]>();
    for (const option of program.options) {
      const name = option.name();
      parser.addOption(new Option(option.flags));
      parser.on(`option:${name}`, (value?: string) => options.set(name, [...(options.get(name) ?? []), value]));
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

  /** The words that follow `secagg`, such as `fleet init`. */
  get name(): string {
    return getFullName(this.command);
  }

  has(parameter: Parameter): boolean {
    return typeof parameter === 'number' ? parameter < this.operands.length : this.options.has(parameter);
  }

  /** Returns the value on the command line. If an option is repeated, its last value applies. */
  get(parameter: Parameter): string | undefined {
    return typeof parameter === 'number'
      ? this.operands[parameter]
      : (this.options.get(parameter)?.at(-1) ?? undefined);
  }

  getDefault(parameter: Parameter): unknown {
    return this.command.options.find((option) => option.name() === parameter)?.defaultValue;
  }

  set(parameter: Parameter, value: string): void {
    if (typeof parameter === 'number') this.operands[parameter] = value;
    else this.options.set(parameter, [value]);
  }

  toArguments(): string[] {
    const options = [...this.options].flatMap(([name, values]) =>
      values.map((value) => (typeof value === 'string' ? `--${name}=${value}` : `--${name}`)),
    );
    const operands = this.hasSeparator && this.unknown.length === 0 ? ['--', ...this.operands] : this.operands;
    // The operands come first if possible, because an option with an optional value would consume one.
    const words = operands[0] === '--' ? [...options, ...operands] : [...operands, ...options];
    return [...this.name.split(' '), ...words, ...this.unknown];
  }
}
