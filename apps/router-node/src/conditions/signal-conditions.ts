/** Declares the conditions of precomputed signals. */
import { type Condition, type Declaration, defineCondition } from '@secagg/conditions/condition';
import { formatNames, type SignalWarning } from '@secagg/schema/internal/layout/signal-report';

export const WRONG_INPUT = 'the fleet has --input requests, so its rounds cannot use a precomputed signal';

export const signalUnused = defineCondition<string>({
  reason: 'signal_unused',
  title: 'Signals are not used',
  summary: 'The node has no fleet, or its rounds cannot use signals.',
  severity: 'due',
  detail: (obstacle) => obstacle,
  remedies: () => [{ actor: 'gateway_owner', text: 'report each request to POST /v1/observations instead' }],
});

export const signalRequesterLimit = defineCondition({
  reason: 'signal_requester_limit',
  title: 'The requester limit omits signals',
  summary: '`requestsPerRequester` is set, but does not apply to signals.',
  severity: 'due',
  detail: () => 'requestsPerRequester does not apply to signals, because they do not name requesters',
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: "limit each user's requests in the router and remove the setting, or report requests instead",
    },
  ],
});

export const signalRejected = defineCondition<{ signals: number; message: string }>({
  reason: 'signal_rejected',
  title: 'Signals were rejected',
  summary: 'In the last day, the node [rejected signals](alerts.md#secaggsignalsrejected).',
  severity: 'due',
  detail: ({ signals, message }) =>
    signals === 1
      ? `the node rejected a signal: ${message}`
      : `the node rejected ${signals} signals; the latest error: ${message}`,
  remedies: () => [
    {
      actor: 'gateway_owner',
      text:
        "correct the signals or the node's settings, because rejected signals can bias the fleet's result; several " +
        'workers or replicas need severalSenders (--several-senders when joining); this warning lasts a day',
    },
  ],
});

export const signalBoundExceeded = defineCondition<readonly string[]>({
  reason: 'signal_bound_exceeded',
  title: 'A signal exceeds a bound',
  summary: 'The router [does not clamp each request](alerts.md#secaggsignalboundexceeded).',
  severity: 'due',
  detail: (bounds) =>
    `a mean exceeded ${bounds.map((name) => `request_bounds.${name}`).join(' and ')}, so the declaration is ` +
    "false and epsilon does not cover these values of this router's requests; the node clamped the mean and " +
    'retained the counts',
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: 'make the router clamp each request before averaging, including timeouts; this warning lasts 30 days',
    },
  ],
});

export const signalExpired = defineCondition<{ requests: number }>({
  reason: 'signal_expired',
  title: 'A signal arrived too late',
  summary: 'In the last day, a signal arrived [more than a period late](rounds.md#periods).',
  severity: 'due',
  detail: ({ requests }) =>
    `${requests} requests expired, because their signals ended more than one period before they arrived`,
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: "check the sender's clock and time zone, and send each signal promptly; this warning lasts a day",
    },
  ],
});

export const signalRepeated = defineCondition<{ requests: number }>({
  reason: 'signal_repeated',
  title: 'Repeated signals were ignored',
  summary: 'Signals with identical bodies were ignored as retries.',
  severity: 'note',
  detail: ({ requests }) =>
    `signals with ${requests} requests were ignored as retries, because an earlier signal had an identical body`,
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: 'if two senders can produce identical bodies, give each signal its own Idempotency-Key header',
    },
  ],
});

export const signalDiscarded = defineCondition<{ requests: number }>({
  reason: 'signal_discarded',
  title: 'Requests in signals were discarded',
  summary: 'In the last day, the node deleted requests in signals that no round could use.',
  severity: 'due',
  detail: ({ requests }) =>
    `${requests} requests in signals were deleted before a round used them: their pairs were unlisted for too long, ` +
    'too many unlisted pairs were already waiting, they were accepted under the privacy unit router, or the node was ' +
    'restored or changed its cluster',
  remedies: () => [{ actor: 'node_owner', text: 'find the pairs that are still unlisted', command: ['names'] }],
});

export const signalAndObservations = defineCondition<readonly string[]>({
  reason: 'signal_and_observations',
  title: 'Both signals and reports arrive',
  summary: 'The node receives [both signals and observations](connect-your-router.md#check-what-counts).',
  severity: 'due',
  detail: (keys) =>
    'the node receives both signals and observations; observations enter only the rounds without a signal, and a ' +
    `request in both counts twice and has less privacy; the observations include ${formatNames(keys)}`,
  remedies: () => [{ actor: 'gateway_owner', text: 'send either signals or observations to this node' }],
});

/** An entry in the `warnings` or the `notes` of a signal's report. */
interface ReportEntry extends SignalWarning {
  readonly isNote: boolean;
}

const getReportedSeverity = ({ isNote }: ReportEntry): 'note' | 'due' => (isNote ? 'note' : 'due');

/** These texts are part of the reports that the store retains and that the aggregator classes return. */
const defineReported = (
  reason: string,
  title: string,
  severity: Declaration<ReportEntry>['severity'],
  summary: string,
) =>
  defineCondition<ReportEntry>({
    reason,
    title,
    summary,
    severity,
    detail: ({ detail }) => detail,
    remedies: ({ action }) => [{ actor: 'gateway_owner', text: action }],
  });

export const REPORTED_CONDITIONS = [
  defineReported(
    'signal_not_in_catalogue',
    "A signal's name is not in the catalogue",
    'due',
    'The catalogue lacks [a name](connect-your-router.md#names-and-aliases) in a signal.',
  ),
  defineReported(
    'signal_invalid_names',
    'A signal has invalid names',
    'due',
    'In the last day, a signal had [a name that no catalogue can ' + 'list](connect-your-router.md#check-what-counts).',
  ),
  defineReported(
    'signal_mean_nan',
    'A signal lost a mean',
    'due',
    'In the last day, a signal lost [a quality or cost that was NaN, null or absent](connect-your-router.md#check-what-counts).',
  ),
  defineReported(
    'signal_fields_withheld',
    'Some means are not sent',
    'note',
    'A signal has [means that are not sent](connect-your-router.md#check-what-counts), as that of an unmodified ' +
      'router always does.',
  ),
  defineReported(
    'signal_lowers_latency',
    'A withheld latency counts as zero',
    'due',
    "The fleet counts this router's withheld latency as 0 s.",
  ),
  defineReported(
    'signal_scaled_down',
    'Signals exceed a limit',
    getReportedSeverity,
    'Signals exceed a limit on requests. This is a note for the limit per pair.',
  ),
  defineReported(
    'signal_rounded',
    "A signal's rates are rounded",
    'note',
    'Rounded rates lower the weight of a signal.',
  ),
  defineReported(
    'signal_field_not_collected',
    'The fleet does not collect a mean',
    'note',
    'The fleet does not collect a mean.',
  ),
  defineReported('signal_fields_ignored', 'A signal has unknown fields', 'note', 'A signal has unknown fields.'),
  defineReported(
    'signal_idle_pairs',
    'A signal has pairs without requests',
    'note',
    'A signal has pairs without requests.',
  ),
  defineReported('signal_routed_omitted', 'A signal omits routed requests', 'note', 'A signal omits routed requests.'),
  defineReported(
    'signal_routing_not_covered',
    'Routed requests are not covered',
    'note',
    'The guarantee does not cover requests that the router routes by its own results.',
  ),
  defineReported(
    'signal_period_undeclared',
    'A signal declares no period',
    'note',
    'A first signal has no `period_start`, which the next one needs.',
  ),
  defineReported(
    'signal_round_decreased',
    "A signal's round number decreased",
    'note',
    '`aggregation_round` decreased, as after a restart.',
  ),
];

export function toSignalCondition(entry: ReportEntry): Condition {
  const declared = REPORTED_CONDITIONS.find(({ declaration }) => declaration.reason === entry.code);
  // A report that another release has stored can have any code.
  return (declared ?? defineReported(entry.code, 'A signal has a problem', getReportedSeverity, ''))(entry);
}
