/** Builds commands whose actions return the output to print. */
import { Command as Commander, type OptionValues } from 'commander';
import { type Command, CommandResult, ErrorReport, type Output } from '../base/output';
import { parsePath } from '../base/parse';
import { type CommandLine } from '../target/command-line';
import { confirmCoordinator } from '../target/installed-fleet';
import { type ScopeDeclaration } from '../target/scope';
import { type Target } from '../target/target';
import { type TerminalForm } from '../terminal/form';
import { formatSummary } from '../terminal/summary';

type Report<Result> = CommandResult<Result> | ErrorReport;

export class PrintingCommand<Result extends object> extends Commander {
  /** `runCli` sets this for the command that it runs. */
  declare context: { readonly line: CommandLine; readonly target: Target; readonly output: Output };

  constructor(
    name: string,
    readonly form: TerminalForm<Result>,
    readonly scope?: ScopeDeclaration,
  ) {
    super(name);
  }

  override action(run: (...given: unknown[]) => unknown): this {
    return super.action(async () => {
      const { line, target, output } = this.context;
      const { writeOut: out, writeErr: err } = this.configureOutput();
      const print = (value: unknown): void => {
        const isReport = value instanceof CommandResult || value instanceof ErrorReport;
        // Commander's signature has no result type, but the type `Command` has checked the action against the form.
        const result = (isReport ? value : new CommandResult(value)) as Report<Result>;
        const printed = this.formatResult(result);
        if (printed !== '') out?.(printed);
        if (result.failure) throw result.failure;
      };
      // Reject an invalid SECAGG_FLEET_DIR even if the action does not read the fleet.
      if (line.findOption('fleet')) parsePath(target.selection.fleet);
      await confirmCoordinator(target, line.get('coordinator'));
      const options = this.getActionOptions();
      const isReadable = output.columns !== undefined && !options.json;
      const result = await run(
        ...(this.processedArgs as unknown[]),
        options,
        { out, err, isReadable, print, flushFiles: output.flushFiles },
        target,
      );
      if (result !== undefined) print(result);
    });
  }

  /** Omits the option that selects the fleet, because some actions record or count all of their options. */
  private getActionOptions(): OptionValues {
    const omitted = this.context.line.findOption('fleet')?.attributeName();
    return Object.fromEntries(Object.entries(this.opts()).filter(([name]) => name !== omitted));
  }

  private formatResult(result: Report<Result>): string {
    const options = this.getActionOptions();
    const { target, output } = this.context;
    if (output.columns !== undefined && !options.json && !(result instanceof ErrorReport))
      return formatSummary(this.form, result, { args: this.processedArgs, options, target }, output.columns);
    const { json, text } = result;
    return text !== undefined && (json === undefined || !options.json) ? text : JSON.stringify(json, null, 2);
  }
}

/**
 * Creates a command whose action receives its arguments, its options, the output and the target.
 * @param form presents the result on a terminal, and determines the type that the action must return
 */
export const command = <Result extends object>(
  name: string,
  about: string,
  form: TerminalForm<Result>,
  scope?: ScopeDeclaration,
): Command<Result, [], { readonly json?: true }, Target> =>
  new PrintingCommand(name, form, scope).description(about) as never;

export function group(name: string, about: string, ...commands: readonly Commander[]): Commander {
  const made = new Commander(name).description(about);
  for (const child of commands) made.addCommand(child);
  return made;
}
