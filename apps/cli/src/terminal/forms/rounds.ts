/** The terminal forms of the commands that run and verify rounds. */
import { listRoundFacts } from '@secagg/conditions/round-facts';
import { countPublished } from '@secagg/coordinator-api/published-signal';
import { clusterName, isLocalFleet } from '../../fleet-directory/fleet-lookup';
import { getExecutable } from '../../base/own-command';
import { type Fields } from '../../base/text-layout';
import { formatLocalUrl, planLayout } from '../../local-fleet/options';
import { type RoundProgress, type StartedRound } from '../../rounds/round-progress';
import { type ShownResult } from '../../rounds/show-result';
import { type VerifiedDecision } from '../../verification/decision';
import { type ProvedEvidence } from '../../verification/evidence';
import { isUrl } from '../../base/parameter-roles';
import { parseRoundUrl } from '../../verification/proof-source';
import { hide, type Invocation, type Step, type TerminalForm, type TerminalForms } from '../form';
import { repeatOptions, suggestForService } from '../suggestions';

const SPARE_WAIT_S = 120;

const nameRound = ({ round, cluster }: StartedRound | RoundProgress, { target }: Invocation): string =>
  `round ${round} of the cluster ${clusterName(cluster, target.fleet)}`;

const checkFleet = (invocation: Invocation): Step => ['check the fleet', suggestForService(invocation, 'status')];

const suggestForRound = (invocation: Invocation, command: string, ...args: readonly unknown[]): string =>
  suggestForService(invocation, command, ...repeatOptions(invocation, 'cluster', 'authority'), ...args);

function auditRound({ signal }: ShownResult, invocation: Invocation): Step {
  const round = ['--round', signal.aggregation_round];
  return ['see who took part and who decided the round', suggestForRound(invocation, 'audit', ...round)];
}

function awaitResult({ round, deadline }: StartedRound, invocation: Invocation): Step {
  const waitS = Math.max(0, Math.ceil((Date.parse(deadline) - Date.now()) / 1000)) + SPARE_WAIT_S;
  return ['wait for the result', suggestForRound(invocation, 'round result', '--round', round, '--wait-s', waitS)];
}

function followRound({ round, phase }: RoundProgress, invocation: Invocation): Step {
  if (phase === 'aborted') return checkFleet(invocation);
  return phase === 'published'
    ? ['see the result', suggestForRound(invocation, 'round result', '--round', round)]
    : ['check it again later', suggestForRound(invocation, 'round status', '--round', round)];
}

/** Shows the same facts as the round's view on the dashboard. They replace the plain number of contributions. */
function describeDetails({ details }: RoundProgress): Fields {
  return {
    ...hide<RoundProgress>('contributions'),
    ended: details.finished_at ?? undefined,
    ...Object.fromEntries(listRoundFacts(details).map(({ name, text }) => [name.toLowerCase(), text])),
  };
}

/** The command is not a field, because fields are wrapped. */
function formatAudit({ details }: RoundProgress, invocation: Invocation): string {
  if (!details.has_transcript) return '';
  return `To audit the round yourself:\n  ${suggestForRound(invocation, 'audit', '--round', details.round)}`;
}

function listEvidence(invocation: Invocation): Step {
  const source = invocation.args.find((argument) => typeof argument === 'string');
  const purpose = 'check for evidence of misbehaviour';
  if (source !== undefined && !isUrl(source)) return [`${purpose} with \`secagg evidence list\``];
  const coordinator = { ...invocation, args: [source && parseRoundUrl(source, {}).url] };
  return [purpose, suggestForService(coordinator, 'evidence list', ...repeatOptions(invocation, 'authority'))];
}

const isEmpty = (result: ShownResult): boolean => countPublished(result) === 0;

/** Only a local fleet's directory knows the address of a node. */
function checkNames({ target: { fleet }, args }: Invocation): Step {
  const purpose =
    'report more traffic, because each request counts in only one round. Before the next round, check its names';
  if (args[0] !== undefined || !isLocalFleet(fleet)) return [`${purpose} with \`secagg names\` on a node's machine`];
  const [node] = planLayout(fleet.record().init_options).nodes;
  return [purpose, `${getExecutable()} names ${formatLocalUrl(node)}`];
}

/** A vector round has no table, so it shows its fields. */
const verified: TerminalForm<ShownResult> = (result, invocation) => ({
  ...(result.vector !== undefined && {
    title: `Round ${result.signal.aggregation_round}, verified:`,
    fields: hide<ShownResult>('signal', 'details', 'withheld'),
  }),
  next: isEmpty(result) ? checkNames(invocation) : auditRound(result, invocation),
});

export const ROUND_FORMS = {
  'round start': (result: StartedRound | ShownResult, invocation) =>
    'signal' in result
      ? verified(result, invocation)
      : {
          title: `Started ${nameRound(result, invocation)}.`,
          fields: { ...hide<StartedRound>('cluster', 'round', 'keys'), pairs: result.keys || undefined },
          next: awaitResult(result, invocation),
        },
  'round status': (result: RoundProgress, invocation) => ({
    title: `The status of ${nameRound(result, invocation)}:`,
    fields: {
      ...hide<RoundProgress>('cluster', 'round', 'next', 'details'),
      ...describeDetails(result),
      next_round: result.next,
    },
    verbatim: formatAudit(result, invocation),
    next: followRound(result, invocation),
  }),
  'round result': verified,
  'epoch start': (_: object, invocation) => ({ title: 'Started a committee epoch.', next: checkFleet(invocation) }),
  'epoch show': (_: object, invocation) => ({ next: checkFleet(invocation) }),
  'evidence list': (_: object, invocation) => ({ next: checkFleet(invocation) }),
  audit: (_: object, invocation) => ({ next: listEvidence(invocation) }),
  decision: ({ round }: VerifiedDecision) => ({
    next: [`verify the whole transcript with \`secagg audit --round ${round}\``],
  }),
  total: () => ({ next: ["verify a cohort's round by passing its coordinator's URL to `secagg audit`"] }),
  'evidence check': ({ kind }: ProvedEvidence) => ({
    next:
      kind === 'two-hand-overs'
        ? ["stop trusting this key, and send the evidence to the fleet's authority and members"]
        : ["send the evidence to the fleet's authority, which can revoke the certificate"],
  }),
} satisfies TerminalForms;
