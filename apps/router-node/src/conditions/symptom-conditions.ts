/**
 * Declares the symptoms, which report that requests do not reach a result, whatever the cause. They describe the node's
 * traffic, so never pass them to `Warnings.raise`, which logs.
 */
import { defineCondition, type Remedy } from '@secagg/conditions/condition';
import { formatNames } from '@secagg/schema/internal/layout/signal-report';
import { named } from '../config';
import { countOutcomes, type Loss, type Outcomes } from '../store/observations/claims/outcomes';
import { adviseOnMissedRound, type MissedRound } from './missed-round-advice';
import { adviseAliases, REPORT_BEHIND_ROUTER, suggestAddModel } from './name-conditions';
import { formatOutcomes, formatRequests, getPredicate } from './outcome-phrases';

interface LostRequests {
  readonly losses: Outcomes;
  readonly missed: MissedRound | undefined;
  readonly isRetentionTooShort: boolean;
}

function adviseOnLoss(loss: Loss, { missed, isRetentionTooShort }: LostRequests): Remedy | Remedy[] {
  switch (loss) {
    case 'missed_round':
      return adviseOnMissedRound(missed);
    case 'period_restarted':
      return {
        actor: 'operator',
        text:
          'check that enough members stay online, because a period restarts if a round needs a new or restored ' +
          'node, if the signed tasks change, or if quotas are switched',
      };
    case 'expired':
      if (isRetentionTooShort)
        return {
          actor: 'node_owner',
          text: "raise observationRetentionHours, which does not cover the fleet's period",
        };
      // The owner may have raised the retention since the loss.
      return [
        { actor: 'node_owner', text: 'check that observationRetentionHours covers twice the time between rounds' },
        { actor: 'operator', text: 'check why no round used the requests, if the retention was always that long' },
      ];
    case 'abandoned':
      return { actor: 'operator', text: 'check why the coordinator delivered no outcome' };
  }
}

function formatLosses(losses: Outcomes): string {
  const requests = countOutcomes(losses);
  const [first, ...others] = Object.keys(losses) as Loss[];
  const causes = others.length > 0 ? ` (${formatOutcomes(losses)})` : ` that ${getPredicate(first, requests)}`;
  return formatRequests(requests) + causes;
}

export const requestsLost = defineCondition<LostRequests>({
  reason: 'requests_lost',
  title: 'Requests were lost',
  summary:
    'Many recent requests [were lost](../design/service-behaviour.md#symptoms). This clears when a later round includes the node.',
  severity: 'due',
  detail: ({ losses }) => `this node lost ${formatLosses(losses)}; this clears when a later round includes the node`,
  remedies: (facts) => (Object.keys(facts.losses) as Loss[]).flatMap((loss) => adviseOnLoss(loss, facts)),
});

export const storeLost = defineCondition<{ file: string }>({
  reason: 'store_lost',
  title: 'Stored requests were lost',
  summary:
    "The node's stored requests and its account [were lost](../design/service-behaviour.md#symptoms). This clears when a round includes the node.",
  severity: 'due',
  detail: ({ file }) =>
    `this node lost its store ${file} with an unknown number of requests, and its account has restarted; ` +
    'this clears when a round includes the node',
  remedies: () => [
    {
      actor: 'node_owner',
      text:
        'find out what deleted or emptied the file, but do not restore a copy, whose requests may already be ' +
        'published; the node rejoins rounds automatically',
    },
  ],
});

export const beforeFirstPeriod = defineCondition<{ requests: number }>({
  reason: 'before_first_period',
  title: 'Requests preceded the first period',
  summary: 'A new or restored node received requests before its first full [period](rounds.md#periods).',
  severity: 'note',
  detail: ({ requests }) => `no round can use ${formatRequests(requests)} from before this node's first full period`,
  remedies: () => [
    { actor: 'node_owner', text: 'this is expected once for a node that is new, was restored or lost its store' },
  ],
});

interface Renaming {
  readonly listed: string;
  readonly unlisted: readonly string[];
  readonly requests: number;
  /** The unlisted names that have no alias. */
  readonly unacknowledged: readonly string[];
  readonly isDue: boolean;
  readonly mixedNames?: readonly string[];
}

export const namesStoppedMatching = defineCondition<Renaming>({
  reason: 'names_stopped_matching',
  title: "A model's name no longer matches",
  summary:
    "A listed model's traffic [has moved to unlisted names](../design/service-behaviour.md#symptoms). After seven days, this is a note unless most requests use those names.",
  severity: ({ isDue }) => (isDue ? 'due' : 'note'),
  detail: ({ listed, unlisted, requests }) =>
    `the gateway has stopped reporting the model ${formatNames([listed])}, and has instead reported ` +
    `${formatRequests(requests)} for ${formatNames(unlisted)}, which the fleet does not list`,
  remedies: ({ listed, unlisted, unacknowledged, isDue, mixedNames = [] }) => {
    const aliases = unlisted.map((name) => [name, listed] as const);
    const successors = unlisted.filter((name) => !mixedNames.includes(name));
    const ownNames = isDue ? unacknowledged.map((name) => [name, name] as const) : [];
    return [
      ...adviseAliases({ aliases, mixedNames }, 'if these are the same model', REPORT_BEHIND_ROUTER),
      {
        actor: 'operator',
        text: 'if it is a new model, add it to the fleet, because results lack its requests until then',
        ...suggestAddModel(successors.slice(0, 1)),
      },
      ...adviseAliases({ aliases: ownNames, mixedNames: [] }, 'if these requests should stay out of the results', ''),
    ];
  },
});

export const gatewaySilent = defineCondition<{ since: string }>({
  reason: 'gateway_silent',
  title: 'The gateway has stopped reporting',
  summary: 'A gateway that has reported before has sent no request for a whole period.',
  severity: 'note',
  detail: ({ since }) => `this node has received no request since ${since}`,
  remedies: () => [
    { actor: 'gateway_owner', text: 'if the gateway has traffic, check that its reports reach this node' },
  ],
});

const GIVE_TOKEN = `give the gateway the current token, which is in ${named('tokenFile')} or SECAGG_TOKEN`;

/** This is only a note, because a client without the token must not be able to change the verdict. */
export const tokenRejected = defineCondition<{ at: string }>({
  reason: 'token_rejected',
  title: "The gateway's token was rejected",
  summary:
    'The latest report of requests had [a wrong token or none](../design/service-behaviour.md#symptoms). Any client can cause this.',
  severity: 'note',
  supersedes: ['reports_unauthorized'],
  detail: ({ at }) =>
    `the node rejected the latest report of requests, at ${at}, because its token was wrong or missing`,
  remedies: () => [{ actor: 'gateway_owner', text: GIVE_TOKEN }],
});

export const batchesRejected = defineCondition<{ since: string; code: string }>({
  reason: 'batches_rejected',
  title: "The gateway's batches are rejected",
  summary:
    "The node has [rejected the gateway's batches](../design/service-behaviour.md#symptoms), and has accepted no request for a whole period.",
  severity: 'due',
  supersedes: ['gateway_silent', 'reports_unauthorized', 'token_rejected'],
  detail: ({ since, code }) =>
    `this node has accepted no request since ${since}, and rejects the gateway's batches ` +
    (code === 'bad_token' ? 'because their token is no longer valid' : `with the error code ${code}`),
  remedies: ({ code }) => [
    {
      actor: 'gateway_owner',
      text: code === 'bad_token' ? GIVE_TOKEN : "fix the error that the node's responses to the gateway explain",
    },
  ],
});

export const roundsFailing = defineCondition<{ count: number; latest: number }>({
  reason: 'rounds_failing',
  title: 'The last round failed',
  summary:
    'The last round that the node joined was aborted or stayed undecided. This is a note until it happens twice in a ' +
    'row, and clears with the next result.',
  severity: ({ count }) => (count > 1 ? 'due' : 'note'),
  detail: ({ count, latest }) =>
    count > 1
      ? `the last ${count} rounds that this node joined produced no result, most recently round ${latest}`
      : `this node joined round ${latest}, but that round produced no result`,
  remedies: () => [{ actor: 'operator', text: "check the coordinator's status, which shows why rounds fail" }],
});
