/** The terminal forms of the commands that run and verify rounds. */
import { type ClusterHash } from '@secagg/schema';
import { clusterName } from '../../authority/directory/fleet-lookup';
import { isUrl, parseRoundUrl } from '../../verification/proof-source';
import { type Fields, hide, type Invocation, type Step, type TerminalForm, type TerminalForms } from '../form';
import { repeatOptions, suggestForService } from '../suggestions';

const SPARE_WAIT_S = 120;

const nameRound = ({ round, cluster }: Fields): string =>
  `round ${String(round)} of the cluster ${clusterName(cluster as ClusterHash)}`;

const checkFleet = (invocation: Invocation): Step => ['check the fleet', suggestForService(invocation, 'status')];

const suggestForRound = (invocation: Invocation, command: string, ...args: readonly unknown[]): string =>
  suggestForService(invocation, command, ...repeatOptions(invocation, 'cluster', 'authority'), ...args);

function auditRound({ signal }: Fields, invocation: Invocation): Step {
  const round = signal ? ['--round', (signal as Fields).aggregation_round] : [];
  return ['see who took part and who decided the round', suggestForRound(invocation, 'audit', ...round)];
}

function awaitResult({ round, deadline }: Fields, invocation: Invocation): Step {
  const waitS = Math.max(0, Math.ceil((Date.parse(String(deadline)) - Date.now()) / 1000)) + SPARE_WAIT_S;
  return ['wait for the result', suggestForRound(invocation, 'round result', '--round', round, '--wait-s', waitS)];
}

function followRound({ round, phase }: Fields, invocation: Invocation): Step {
  if (phase === 'aborted') return checkFleet(invocation);
  return phase === 'published'
    ? ['see the result', suggestForRound(invocation, 'round result', '--round', round)]
    : ['check it again later', suggestForRound(invocation, 'round status', '--round', round)];
}

function listEvidence(invocation: Invocation): Step {
  const source = invocation.args[0] as string | undefined;
  const purpose = 'check for evidence of misbehaviour';
  if (source !== undefined && !isUrl(source)) return [`${purpose} with \`secagg evidence list\``];
  const coordinator = { ...invocation, args: [source && parseRoundUrl(source, {}).url] };
  return [purpose, suggestForService(coordinator, 'evidence list', ...repeatOptions(invocation, 'authority'))];
}

function isEmpty({ vector, signal }: Fields): boolean {
  const pairs = (signal as { reward_signals?: Fields } | undefined)?.reward_signals;
  return vector === undefined && pairs !== undefined && Object.keys(pairs).length === 0;
}

/** A vector round has no table, so it shows its fields. */
const verified: TerminalForm = (result, invocation) => ({
  ...(result.vector !== undefined && {
    title: `Round ${String((result.signal as Fields).aggregation_round)}, verified:`,
    fields: hide('signal', 'details', 'withheld'),
  }),
  next: isEmpty(result)
    ? ['report more traffic before the next round, because each request counts in only one round']
    : auditRound(result, invocation),
});

export const ROUND_FORMS: TerminalForms = {
  'round start': (result, invocation) =>
    invocation.options.wait
      ? verified(result, invocation)
      : {
          title: `Started ${nameRound(result)}.`,
          fields: { ...hide('cluster', 'round', 'keys'), pairs: result.keys || undefined },
          next: awaitResult(result, invocation),
        },
  'round status': (result, invocation) => ({
    title: `The status of ${nameRound(result)}:`,
    fields: { ...hide('cluster', 'round', 'next'), next_round: result.next },
    next: followRound(result, invocation),
  }),
  'round result': verified,
  'epoch start': (_, invocation) => ({ title: 'Started a committee epoch.', next: checkFleet(invocation) }),
  'epoch show': (_, invocation) => ({ next: checkFleet(invocation) }),
  'evidence list': (_, invocation) => ({ next: checkFleet(invocation) }),
  suspicion: (_, invocation) => ({ next: checkFleet(invocation) }),
  audit: (_, invocation) => ({ next: listEvidence(invocation) }),
  decision: ({ round }) => ({ next: [`verify the whole transcript with \`secagg audit --round ${String(round)}\``] }),
  total: () => ({ next: ["verify a cohort's round by passing its coordinator's URL to `secagg audit`"] }),
  'evidence check': ({ kind }) => ({
    next:
      kind === 'two-hand-overs'
        ? ["stop trusting this key, and send the evidence to the fleet's authority and members"]
        : ["send the evidence to the fleet's authority, which can revoke the certificate"],
  }),
};
