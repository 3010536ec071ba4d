/**
 * The overview in `secagg --help`, and the examples in each command's own `--help`. This file must not import a command
 * or a schema, because the overview would then load it.
 */
import { existsSync } from 'node:fs';
import { shellQuote } from '@secagg/host';
import { Command, CommanderError } from 'commander';
import { version } from '../../package.json';
import { MANUAL_PATH } from '../base/deploy-files';
import { type Output } from '../base/output';
import { getExecutable } from '../base/own-command';
import { getFullName } from '../target/command-line';

/** The one-line summary of every top-level command, by heading and in the order of the overview. */
const SUMMARIES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'Start:': {
    fleet: 'create and run a fleet (fleet up), and manage its policy',
    join: 'join a fleet with an invitation, and start the node',
    round: 'start a round, and show its status or result',
    preview: 'show what a fleet would publish for your own logs',
    send: 'report an exported log or a signal to a node',
    demo: 'run a demonstration on this machine',
  },
  'Operate:': {
    status: 'summarise the health of a fleet or a node',
    doctor: "diagnose a service's setup, and suggest fixes",
    login: "manage logins to a coordinator's dashboard",
    routers: 'invite, approve, list and revoke routers',
    cluster: "change a cluster's models, schedule and plan",
    litellm: 'connect a LiteLLM proxy to its node',
    'check-source': 'check how a node counts your spans or signals',
    names: "check a node's model and task names against the catalogue",
    privacy: 'calculate privacy costs and plan budgets',
    budget: "inspect a node's privacy budget",
  },
  'Verify:': {
    audit: 'verify a published round',
    decision: "verify a committee's decision on a round",
    total: 'verify the totals of several fleets',
    evidence: 'verify evidence that a party violated the protocol',
  },
  'Maintain:': {
    backup: 'back up a coordinator or a node',
    restore: 'restore a backup',
    identity: "manage a party's signing key",
    epoch: 'manage committee epochs',
    settings: 'list the environment variables that secagg reads',
    completion: 'print a shell completion script',
  },
  'Services:': {
    service: 'install, upgrade or remove a systemd service',
    coordinator: 'run a coordinator',
    'router-node': 'run the node for one gateway',
    parent: 'run the service that adds up several fleets',
  },
  // The commands in features/commands.
  'Optional features:': {
    start: 'run a node without a fleet',
    compare: 'find a cheaper model on a file of prompts',
    watch: 'let your node compare models for its fleet, at your cost',
    unwatch: "stop your node's comparisons for its fleet",
    priors: "export and verify a node's estimates of model performance",
  },
};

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
  addGroupedCommands(program, []);
  connectOutput(program, output);
  try {
    program.parse(args, { from: 'user' });
  } catch (error) {
    // Commander throws after it has printed the text.
    if (!(error instanceof CommanderError)) throw error;
  }
}

/**
 * Adds the commands to the program, under their headings. Any other command that has a summary gets a placeholder, so
 * that the overview and the suggestions for a misspelt name are complete.
 * @throws Error if a command has no summary
 */
export function addGroupedCommands(program: Command, commands: readonly Command[]): void {
  for (const [heading, summaries] of Object.entries(SUMMARIES))
    for (const [name, summary] of Object.entries(summaries)) {
      const command = commands.find((candidate) => candidate.name() === name) ?? new Command(name);
      program.addCommand(command.helpGroup(heading).summary(summary));
    }
  const missing = commands.find((command) => command.parent === null);
  if (missing) throw new Error(`the command ${missing.name()} has no summary; add it to apps/cli/src/commands/help.ts`);
  addExamples(program);
  if (existsSync(MANUAL_PATH))
    program.addHelpText('after', `\nThe manual, which messages cite as docs/, is in ${MANUAL_PATH}`);
  program.commandsGroup('Start:').helpCommand('help [command]', "show a command's arguments and options");
  program.configureHelp({ subcommandTerm: (command) => command.name() });
}
