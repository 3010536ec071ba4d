/** Builds commands whose actions return the output to print. */
import { Command as Commander } from 'commander';
import { type Command, CommandResult } from './output';
import { formatSummary } from './terminal/summary';

export class PrintingCommand extends Commander {
  /** See `Output.columns`. */
  columns?: number;

  override action(run: (...given: unknown[]) => unknown): this {
    return super.action(async (...given: unknown[]) => {
      const { writeOut: out, writeErr: err } = this.configureOutput();
      const print = (value: unknown): void => {
        const result = value instanceof CommandResult ? value : new CommandResult(value);
        const printed = this.formatResult(result);
        if (printed !== '') out?.(printed);
        if (result.failure) throw result.failure;
      };
      const isReadable = this.columns !== undefined && !this.opts().json;
      const result = await run(...given.slice(0, -1), { out, err, isReadable, print });
      if (result !== undefined) print(result);
    });
  }

  private formatResult(result: CommandResult): string {
    const options = this.opts();
    if (this.columns !== undefined && !options.json)
      return formatSummary(getFullName(this), result, { args: this.processedArgs, options }, this.columns);
    const { json, text } = result;
    return text !== undefined && (json === undefined || !options.json) ? text : JSON.stringify(json, null, 2);
  }
}

/** Returns the words that follow `secagg`, such as `fleet init`. */
export const getFullName = (child: Commander): string =>
  child.parent?.parent ? `${getFullName(child.parent)} ${child.name()}` : child.name();

export const command = (name: string, about: string): Command =>
  new PrintingCommand(name).description(about) as unknown as Command;

export function group(name: string, about: string, ...commands: readonly Commander[]): Commander {
  const made = new Commander(name).description(about);
  for (const child of commands) made.addCommand(child);
  return made;
}
