/** Builds commands whose actions return the output to print. */
import { type TypedCommand } from '@secagg/host';
import { Command as Commander } from 'commander';
import { CommandResult, type Output } from './output';

/**
 * An action returns a {@link CommandResult}, a value to print as JSON, or undefined to print nothing. `runCli` adds
 * `--json` to every command.
 */
export type Command<Arguments extends unknown[] = [], Options = { readonly json?: true }> = TypedCommand<
  Arguments,
  Options,
  Output
>;

class PrintingCommand extends Commander {
  override action(run: (...given: unknown[]) => unknown): this {
    return super.action(async (...given: unknown[]) => {
      const { writeOut: out, writeErr: err } = this.configureOutput();
      const result = await run(...given.slice(0, -1), { out, err });
      if (result === undefined) return;
      const { json, text, failure } = result instanceof CommandResult ? result : new CommandResult(result);
      const isText = text !== undefined && (json === undefined || !this.opts<{ json?: true }>().json);
      const printed = isText ? text : JSON.stringify(json, null, 2);
      if (printed !== '') out?.(printed);
      if (failure) throw failure;
    });
  }
}

export const command = (name: string, about: string): Command =>
  new PrintingCommand(name).description(about) as unknown as Command;

export function group(name: string, about: string, ...commands: readonly Commander[]): Commander {
  const made = new Commander(name).description(about);
  for (const child of commands) made.addCommand(child);
  return made;
}
