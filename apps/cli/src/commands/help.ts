/**
 * The overview in `secagg --help`, and the examples in each command's own `--help`. This file must not import a command
 * or a schema, because the overview would then load it.
 */
import { existsSync } from 'node:fs';
import { shellQuote } from '@secagg/host/shell-quote';
import { Command, CommanderError } from 'commander';
import { version } from '../../package.json';
import { MANUAL_PATH } from '../base/deploy-files';
import { type Output } from '../base/output';
import { getExecutable } from '../base/own-command';
import { getFullName } from '../target/command-line';
import { COMMAND_GROUPS } from './table';

const FLEET_UP = 'secagg fleet up trial --local --models small,large,reasoning';
const ROUND_START = 'secagg round start --wait';

/** Each example is a command of the manual that CI runs, which help.spec.ts checks. The demo has its own help. */
const EXAMPLES: Readonly<Record<string, string | readonly string[] | undefined>> = {
  fleet: FLEET_UP,
  'fleet up': FLEET_UP,
  'fleet init':
    'secagg fleet init acme --coordinator https://secagg.example --models gpt-4o,gpt-4o-mini ' +
    '--nodes berlin,lagos,lima,osaka,oslo,perth,pune,quito,seoul',
  join: 'secagg join https://secagg.example @berlin.txt --start',
  round: ROUND_START,
  'round start': ROUND_START,
  preview: 'secagg preview node_modules/secagg/examples/sample-log.csv.gz',
  send: 'secagg send signal.json --dir signals',
  start: 'secagg start',
  'check-source': ['secagg check-source -- python ask.py', 'secagg check-source --signals signals.jsonl'],
  compare:
    'secagg compare prompts.csv --gateway http://localhost:4000 --default claude-3-haiku ' +
    '--candidates gpt-4o-mini,gemini-flash --judge gpt-4o --max-usd 10',
};

function addExamples(command: Command): void {
  const examples = [EXAMPLES[getFullName(command)] ?? []].flat();
  // PowerShell needs quotes around a list and an argument that starts with @.
  const lines = examples.map((example) => [getExecutable(), ...example.split(' ').slice(1).map(shellQuote)].join(' '));
  const heading = lines.length > 1 ? '\nExamples:' : '\nExample:';
  if (lines.length > 0) command.addHelpText('after', [heading, ...lines].join('\n  '));
  for (const child of command.commands) addExamples(child);
}

export const createRoot = (): Command =>
  new Command('secagg')
    .description('Secure aggregation of reward signals: manage fleets, run and audit rounds, and plan privacy budgets')
    .version(version, '--version', 'print the version');

/** Makes a command print to `output`, and throw instead of exiting the process. */
export function connectOutput(command: Command, output: Output): void {
  command
    .exitOverride()
    .showHelpAfterError('(use --help to list the options)')
    .configureOutput({
      writeOut: (text) => output.out(text.trimEnd()),
      writeErr: (text) => output.err(text.trimEnd()),
    });
}

/** Returns true if the arguments request only the overview or the version, for which no command needs to be loaded. */
export const isOverviewRequest = (args: readonly string[]): boolean =>
  args.length === 1 && ['--help', '-h', 'help', '--version'].includes(args[0]);

/** @param args must satisfy {@link isOverviewRequest} */
export function printOverview(args: readonly string[], output: Output): void {
  const program = createRoot();
  addGroupedCommands(program);
  connectOutput(program, output);
  try {
    program.parse(args, { from: 'user' });
  } catch (error) {
    // Commander throws after it has printed the text.
    if (!(error instanceof CommanderError)) throw error;
  }
}

/**
 * Adds every command of the table to the program, under its heading. A command that is not loaded gets a placeholder,
 * so that the overview and the suggestions for a misspelt name are complete.
 * @param loaded the loaded commands, by name
 */
export function addGroupedCommands(program: Command, loaded?: ReadonlyMap<string, Command>): void {
  for (const [heading, entries] of Object.entries(COMMAND_GROUPS))
    for (const { name, summary } of entries)
      program.addCommand((loaded?.get(name) ?? new Command(name)).helpGroup(heading).summary(summary));
  addExamples(program);
  if (existsSync(MANUAL_PATH))
    program.addHelpText('after', `\nThe manual, which messages cite as docs/, is in ${MANUAL_PATH}`);
  program.commandsGroup('Start:').helpCommand('help [command]', "show a command's arguments and options");
  program.configureHelp({ subcommandTerm: (command) => command.name() });
}
