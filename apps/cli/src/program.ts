import { describeRemovedUsage } from '@secagg/host/settings/retired';
import { rejectLongDashes } from '@secagg/host/settings/text-value';
import { type Command, CommanderError, type Option } from 'commander';
import { PrintingCommand } from './commands/command';
import { addGroupedCommands, connectOutput, createRoot } from './commands/help';
import { COMMAND_GROUPS } from './commands/table';
import { describeFailure, USAGE } from './base/failure';
import { parseCluster, withClusterNames } from './fleet-directory/fleet-lookup';
import { several } from './base/parameter-roles';
import { ExitWithStatus, type Output, sanitiseOutput, UsageError } from './base/output';
import { getLocalHost, getWorkingDirectory } from './system/installed-services';
import { parseText } from './base/parse';
import { CommandLine, findDeclaration } from './target/command-line';
import { tryRead } from './target/hidden-node';
import { watchCopy } from './target/installed-fleet';
import { resolveTargets } from './target/resolve';
import { type Selection } from './target/selection';
import { Target } from './target/target';

/**
 * Builds the tree of the commands that a command line needs. The others have only a name and a summary.
 * @param args if omitted, the tree is complete, and `npm run reference` generates the list of commands from it
 */
export async function loadProgram(output: Output, args?: readonly string[]): Promise<Command> {
  const entries = Object.values(COMMAND_GROUPS).flat();
  // Only options without a value, `--` and `help` can precede the name of a command.
  const selected = args?.find((word) => entries.some(({ name }) => name === word));
  const needed = !args || selected === 'completion' ? entries : entries.filter(({ name }) => name === selected);
  const program = createRoot();
  const commands = await Promise.all(needed.map(({ load }) => load(program)));
  addGroupedCommands(program, new Map(needed.map(({ name }, i) => [name, commands[i]])));
  const ownCommands = commands.filter((_, i) => !needed[i].isProgram);
  configure(program, output, ownCommands);
  return program;
}

/**
 * Runs one command line and returns the exit status: 0 for success, 1 for a rejected request or failed check, 2 for
 * invalid usage, and a code from sysexits(3) otherwise.
 * @param selection the target, if it has been resolved among installed services
 */
export async function runCli(args: readonly string[], terminal: Output, selection?: Selection): Promise<number> {
  const output = sanitiseOutput(terminal);
  const program = await loadProgram(output, args);
  // The words after `--` are never options of this program.
  const ownArgs = args.includes('--') ? args.slice(0, args.indexOf('--')) : args;
  const isJson = ownArgs.includes('--json');
  let target: Target | undefined;
  let listWarnings = (): string[] => [];
  try {
    rejectLongDashes(ownArgs);
    const removed = describeRemovedUsage(ownArgs);
    if (removed) throw new UsageError(removed);
    const line = CommandLine.parse(program, args);
    if (line?.command.name() === 'join') (await import('./commands/join')).rejectJoinWithoutUrl(line);
    if (line) ({ target, listWarnings } = bindTarget(line, output, selection));
    await program.parseAsync([...args], { from: 'user' });
    return 0;
  } catch (error) {
    const hasExcess = error instanceof CommanderError && error.code === 'commander.excessArguments';
    if (hasExcess && args.some((argument) => argument.endsWith(',')))
      output.err('A list must be one argument: remove the spaces after its commas, or put it in quotes.');
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : USAGE;
    const ended = error instanceof ExitWithStatus ? error : undefined;
    if (ended && ended.cause === undefined) return ended.status;
    const { code, message: cause, status } = describeFailure(ended?.cause ?? error);
    // A failure must remain a single line, because scripts parse it.
    const message = [cause, ...listWarnings().map((warning) => `(${warning})`)].join(' ');
    listWarnings = () => [];
    const named = tryRead(() => target && withClusterNames(message, target.fleet)) ?? message;
    output.err(isJson ? JSON.stringify({ code, message }) : `secagg: ${code}: ${named}`);
    return ended?.status ?? status;
  } finally {
    for (const warning of listWarnings()) output.err(isJson ? JSON.stringify({ warning }) : `warning: ${warning}`);
  }
}

/** Gives the command its target. Without a selection, no installed service concerns the command. */
function bindTarget(line: CommandLine, output: Output, selection: Selection | undefined) {
  const inputs = { line, host: getLocalHost(), directory: getWorkingDirectory(), services: [] };
  const target = new Target(selection ?? resolveTargets(inputs)[0].selection, process.env);
  if (line.command instanceof PrintingCommand) line.command.context = { line, target, output };
  line.findOption('cluster')?.argParser((text) => parseCluster(text, target.fleet));
  const warnAboutCopy = watchCopy(target);
  return { target, listWarnings: () => [...target.warnings, ...warnAboutCopy()] };
}

/**
 * Configures a command recursively, because Commander does not pass settings on to subcommands added with `addCommand`.
 * @param children excludes the commands that parse their own options
 */
function configure(command: Command, output: Output, children: readonly Command[] = command.commands): void {
  connectOutput(command, output);
  for (const option of command.options)
    if (!option.parseArg && (option.required || option.optional) && !option.variadic) option.argParser(parseText);
  for (const option of command.options) warnAboutReplacedList(option, output);
  for (const argument of command.registeredArguments)
    if (!argument.parseArg && argument.variadic) argument.argParser(several(parseText));
    else if (!argument.parseArg) argument.argParser(parseText);
  for (const child of children) configure(child, output);
  // Every command accepts --json, even if it has no JSON form, so that scripts can pass it unconditionally.
  if (command.commands.length === 0) command.option('--json', 'print output and errors as JSON');
}

/** Makes an option warn if a repetition drops entries of its earlier list. */
function warnAboutReplacedList(option: Option, output: Output): void {
  const parse = option.parseArg?.bind(option);
  // No list has a role, and the new parser would lack the declaration.
  if (!parse || findDeclaration(option)) return;
  option.argParser((text, before: unknown) => {
    const value = parse(text, before);
    const isList = Array.isArray(before) && Array.isArray(value) && before !== option.defaultValue;
    if (isList && before.some((entry) => !value.includes(entry)))
      output.err(`warning: only the last ${option.long} applies; to use several lists, join them with commas`);
    return value;
  });
}
