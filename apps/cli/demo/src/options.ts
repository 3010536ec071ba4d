import { type ColumnMap, COLUMNS_OPTION, parseColumnMap } from '@secagg/call-logs';
import { tolerance } from '@secagg/crypto/internal/replication/committee';
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal/accountant/default-delta';
import { getErrorMessage } from '@secagg/host/faults';
import { getInstalledCommand } from '@secagg/host/installed-command';
import { numberBetween, oneOf, outputFile, toolCommand, wholeNumber } from '@secagg/sandbox/command-line';
import { InvalidArgumentError } from 'commander';

export type DemoOptions = ReturnType<typeof parseOptions>;

function parseColumns(text: string, previous?: ColumnMap): ColumnMap {
  try {
    return parseColumnMap(text, previous);
  } catch (error) {
    throw new InvalidArgumentError(getErrorMessage(error));
  }
}

const command = () =>
  toolCommand(
    'demo',
    'Starts a coordinator and several router-nodes on this machine, forms a committee, and runs a round ' +
      'of secure aggregation over HTTP. Without --input, it then simulates a recommendation and ' +
      'a fleet that detects a degraded model.',
  )
    .addHelpText('after', `\nExample:\n  ${getInstalledCommand()} demo`)
    .option('--routers <n>', 'number of router-nodes', wholeNumber(1, 200), 7)
    .option('--committee <m>', 'number of committee members, chosen from the first routers', wholeNumber(1, 30), 4)
    .option('--threshold <t>', 'number of members needed to decrypt a vector', wholeNumber(1, 30), 2)
    .option('--drop <n>', 'number of routers to kill after the announcement, non-members first', wholeNumber(0, 200), 0)
    .option('--drop-committee <n>', 'number of committee members to kill', wholeNumber(0, 30), 0)
    .option(
      '--drop-committee-at <when>',
      'when to kill them: announce (after the announcement) or answer (between their vote and their answer)',
      oneOf('announce', 'answer'),
      'announce',
    )
    .option(
      '--min-participants <n>',
      'minimum number of contributions in a round (default: two thirds of the routers, or all survivors if fewer)',
      wholeNumber(1, 200),
    )
    .option(
      '--assumed-colluders <n>',
      'routers assumed to collude or to add no noise, in addition to t-1 committee members (default: 1 if ' +
        'two honest routers remain)',
      wholeNumber(0, 200),
    )
    .option(
      '--input <file>',
      'a log in any format that `secagg preview` reads; its calls are assigned to routers in rotation ' +
        '(default: generated traffic)',
    )
    .option(COLUMNS_OPTION.flags, `with --input, ${COLUMNS_OPTION.help}`, parseColumns)
    .option('--epsilon <e>', 'privacy cost of one round, per request', numberBetween(0, 1000), 1)
    .option('--delta <d>', 'delta for --epsilon', numberBetween(0, 0.5), DEFAULT_DELTA)
    .option('--rounds <n>', 'number of rounds to divide the rows among', wholeNumber(1, 1000), 1)
    .option(
      '--unsafe-no-noise',
      'disable noise and differential privacy, so that the aggregate equals the true values',
      false,
    )
    .option('--out <file>', 'write the result as JSON', outputFile)
    .option('--transcript <directory>', "write the last round's transcript to this directory")
    .option('--keep', 'leave all processes running', false)
    .option(
      '--malicious <n>',
      'instead, add this many malicious routers, and show their attack without and with verified inputs',
      wholeNumber(0, 10),
      0,
    )
    .option(
      '--litellm',
      'instead, show three LiteLLM gateways learning together which model is best for each task',
      false,
    )
    .option(
      '--litellm-incident',
      'instead, simulate a provider that fails and hangs, and compare `best` with a fixed model',
      false,
    )
    .option('--litellm-latency', 'instead, measure the latency that the LiteLLM hook adds to a call', false);

/** The options that `--malicious` supports. */
const ATTACK_OPTIONS =
  'malicious routers committee threshold min-participants assumed-colluders input columns epsilon delta out'.split(' ');

/** @throws CommanderError after printing the problem */
export function parseOptions(args: readonly string[]) {
  const program = command().parse([...args], { from: 'user' });
  const given = program.opts();
  const reject = (message: string) => program.error(`error: ${message}`);
  const { routers, committee, threshold, drop, dropCommittee } = given;
  const conflicting = args.find((arg) => arg.startsWith('--') && !ATTACK_OPTIONS.includes(arg.slice(2).split('=')[0]));
  if (given.malicious > 0 && conflicting) reject(`--malicious cannot be used with ${conflicting}`);
  if (given.columns && given.input === undefined) reject('--columns requires --input');
  if (committee > routers) reject(`a committee of ${committee} needs at least as many routers`);
  if (committee < 2 * threshold - 1)
    reject(`a committee with threshold ${threshold} needs at least ${2 * threshold - 1} members`);
  if (dropCommittee > committee)
    reject(`--drop-committee (${dropCommittee}) exceeds the committee size (${committee})`);
  const killed = drop + dropCommittee;
  if (killed >= routers) reject(`cannot drop ${killed} of ${routers} routers; at least one must remain`);
  // A member that is killed before its answer has already contributed.
  const left = routers - (given.dropCommitteeAt === 'announce' ? killed : drop);
  try {
    tolerance(committee, threshold);
  } catch (error) {
    reject(getErrorMessage(error));
  }
  // Members are also routers, so corrupt members reduce the reliable noise. This is irrelevant in rounds without noise.
  const corrupt = given.unsafeNoNoise ? 0 : threshold - 1;
  const minParticipants = given.minParticipants ?? Math.max(corrupt + 1, Math.min(left, Math.ceil((2 * routers) / 3)));
  const others = given.assumedColluders ?? (!given.unsafeNoNoise && minParticipants - corrupt > 2 ? 1 : 0);
  const assumedColluders = corrupt + others;
  if (assumedColluders >= minParticipants)
    reject(
      `a round of ${minParticipants} participants with ${corrupt} corrupt committee members and ${others} ` +
        'other assumed colluders has no honest router; adjust --min-participants, --threshold or ' +
        '--assumed-colluders',
    );
  // From here on, `assumedColluders` includes the corrupt committee members.
  return { ...given, minParticipants, assumedColluders };
}
