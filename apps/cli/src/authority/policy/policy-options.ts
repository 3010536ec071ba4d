/** Declares the command-line options for the fleet policy. policy-terms.ts applies them. */
import { type OptionsOf } from '@secagg/host';
import { type Command } from '../../base/output';
import {
  choiceList,
  wordList,
  count,
  delta,
  membersOrAll,
  nonNegative,
  oneOf,
  positive,
  positiveCount,
} from '../../base/parse';

const parseMinParticipants = (text: string): number | 'all' =>
  text.trim().toLowerCase() === 'all' ? 'all' : positiveCount(text);

/**
 * @param signs whether the command signs the first policy or the next version, in which omitted options keep their
 * values
 */
export function addPolicyOptions<Result, Arguments extends unknown[], Options, Target>(
  command: Command<Result, Arguments, Options, Target>,
  signs: 'first' | 'next',
) {
  /** Formats the default of a fleet-wide option, which applies only to the first policy. */
  const fleetDefault = (value: string) => (signs === 'first' ? ` (default: ${value})` : '');
  /** Formats the default of a cluster option. In a later policy, it applies only to a newly added cluster. */
  const clusterDefault = (value: string) => ` (${signs === 'first' ? 'default' : 'new cluster'}: ${value})`;
  return command
    .option('--dry-run', 'print the fault tolerance and collusion assumptions without signing anything')
    .option(
      '--cluster <id>',
      signs === 'first'
        ? 'id of the first cluster (default: default)'
        : 'cluster that the following options, up to --quarantine-rounds, apply to; a new id adds a cluster',
    )
    .option('--salt <text>', 'salt that hides the cluster id in its hash (16 random bytes by default)')
    .option(
      '--members <ids>',
      `routers in the cluster, or '*' for every router of the roster${clusterDefault('every router of the roster')}`,
      membersOrAll,
    )
    .option(
      '--unit <unit>',
      `privacy unit: request for reward signals, and router or example for vectors${clusterDefault('request, or router for vectors')}`,
      oneOf('request', 'router', 'example'),
    )
    .option(
      '--min-participants <n>',
      `minimum number of routers for a round's sum to be decrypted, or all with periods${clusterDefault('three quarters of the routers, and 5 of 6')}`,
      parseMinParticipants,
    )
    .option(
      '--assumed-colluders <n>',
      'routers assumed to collude or to add no noise, in addition to up to t-1 committee ' +
        `members${clusterDefault('1')}`,
      count,
    )
    .option('--epsilon <e>', `maximum privacy cost of one round${clusterDefault('0.5, or 1 for vectors')}`, positive)
    .option(
      '--rounds <n>',
      'instead of --epsilon, divide --budget-epsilon evenly among this many rounds' +
        (signs === 'first' ? '; the schedule of a vector cluster stops after them' : ''),
      positiveCount,
    )
    .option('--delta <d>', 'delta for --epsilon and --budget-epsilon (default: 1e-6)', delta)
    .option(
      '--budget-epsilon <e>',
      `maximum total privacy cost of all rounds in a window${clusterDefault('8')}`,
      positive,
    )
    .option(
      '--budget-days <n>',
      `length of the budget window in days, or 0 for a lifetime budget${clusterDefault('30, or 0 with --unit example')}`,
      count,
    )
    .option(
      '--budget-protects <what>',
      'window: the budget limits all rounds in the window together; event: it limits only the rounds that ' +
        `contain a given request, so rounds can continue indefinitely${clusterDefault('window')}`,
      oneOf('window', 'event'),
    )
    .option('--unsafe-no-noise', 'allow rounds without noise; use only for tests with data that needs no protection')
    .option('--require-noise', `forbid rounds without noise${clusterDefault('forbidden')}`)
    .option(
      '--verified-inputs <state>',
      `require routers to prove that each contribution is within the limits per pair: on or off${clusterDefault('on')}`,
      oneOf('on', 'off'),
    )
    .option(
      '--quarantine-rounds <n>',
      `reject a router that is proven to have sent an invalid input, and let it retry after this many rounds, 0 to 10000${clusterDefault('0, no quarantine')}`,
      count,
    )
    .option(
      '--candidates <ids>',
      `parties eligible for the committee${fleetDefault('router-0 to router-<m-1>')}`,
      wordList,
    )
    .option(
      '--committee <m>',
      `number of committee members${fleetDefault('4, or 7 with at least 20 nodes')}`,
      positiveCount,
    )
    .option(
      '--threshold <t>',
      `number of members needed to decrypt a vector; recommended: m = 3t-2${fleetDefault('2, or 3 with at least 20 nodes')}`,
      positiveCount,
    )
    .option(
      '--max-per-organisation <n>',
      `maximum number of committee members per organisation, or 0 for no limit${fleetDefault('0')}`,
      count,
    )
    .option('--max-epoch-hours <n>', `maximum length of an epoch in hours${fleetDefault('168')}`, positiveCount)
    .option(
      '--suites <names>',
      'allowed cipher suites, from pad, rlwe-2048 and rlwe-4096; every party must support ' +
        `them${fleetDefault('pad,rlwe-4096; with xwing: pad')}`,
      choiceList('pad', 'rlwe-2048', 'rlwe-4096'),
    )
    .option(
      '--sealing <suite>',
      `x25519, or xwing for post-quantum security${fleetDefault('x25519')}`,
      oneOf('x25519', 'xwing'),
    )
    .option('--clock-tolerance-s <n>', `maximum clock skew in seconds${fleetDefault('60')}`, positiveCount)
    .option(
      '--misbehaviour <what>',
      'response to proven misbehaviour: record it, or exclude the party until it has a new ' +
        `certificate${fleetDefault('record')}`,
      oneOf('record', 'exclude'),
    )
    .option(
      '--freshness-hours <n>',
      'maximum age of the freshness statement in hours; 0 disables statements, so parties cannot detect a ' +
        `coordinator that withholds new documents${fleetDefault('168')}`,
      nonNegative,
    )
    .option(
      '--freshness-grace-hours <n>',
      `hours that parties keep working after the freshness statement expires${fleetDefault('24')}`,
      nonNegative,
    )
    .option('--valid-days <n>', 'days until the policy expires (default: 365)', positiveCount);
}
export type PolicyOptions = OptionsOf<typeof addPolicyOptions> & {
  /** Replaces `epsilon` with an exact cost. */
  readonly maxRoundUnits?: number;
};
