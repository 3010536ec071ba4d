/** Builds commands whose actions return the output to print. */
import { Command as Commander } from 'commander';
import { type Command, CommandResult, ErrorReport } from './output';
import { type TerminalForm } from './terminal/form';
import { formatSummary } from './terminal/summary';

type Report<Result> = CommandResult<Result> | ErrorReport;

export class PrintingCommand<Result extends object> extends Commander {
  /** See `Output.columns`. */
  columns?: number;

  constructor(
    name: string,
    readonly form: TerminalForm<Result>,
  ) {
    super(name);
  }

  override action(run: (...given: unknown[]) => unknown): this {
    return super.action(async (...given: unknown[]) => {
      const { writeOut: out, writeErr: err } = this.configureOutput();
      const print = (value: unknown): void => {
        const isReport = value instanceof CommandResult || value instanceof ErrorReport;
        // Commander's signature has no result type, but the type `Command` has checked the action against the form.
        const result = (isReport ? value : new CommandResult(value)) as Report<Result>;
        const printed = this.formatResult(result);
        if (printed !== '') out?.(printed);
        if (result.failure) throw result.failure;
      };
      const isReadable = this.columns !== undefined && !this.opts().json;
      const result = await run(...given.slice(0, -1), { out, err, isReadable, print });
      if (result !== undefined) print(result);
    });
  }

  private formatResult(result: Report<Result>): string {
    const options = this.opts();
    if (this.columns !== undefined && !options.json && !(result instanceof ErrorReport))
      return formatSummary(this.form, result, { args: this.processedArgs, options }, this.columns);
    const { json, text } = result;
    return text !== undefined && (json === undefined || !options.json) ? text : JSON.stringify(json, null, 2);
  }
}

/** Returns the words that follow `secagg`, such as `fleet init`. */
export const getFullName = (child: Commander): string =>
  child.parent?.parent ? `${getFullName(child.parent)} ${child.name()}` : child.name();

/** @param form presents the result on a terminal, and determines the type that the action must return */
export const command = <Result extends object>(
  name: string,
  about: string,
  form: TerminalForm<Result>,
): Command<Result> => new PrintingCommand(name, form).description(about) as unknown as Command<Result>;

export function group(name: string, about: string, ...commands: readonly Commander[]): Commander {
  const made = new Commander(name).description(about);
  for (const child of commands) made.addCommand(child);
  return made;
}
