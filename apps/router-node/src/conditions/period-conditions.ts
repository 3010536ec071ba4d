/** The conditions of a node that loses requests because of periods. */
import { defineCondition, type Remedy } from '@secagg/conditions/condition';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { getRetentionHours } from '@secagg/schema/internal/layout/round-defaults';
import { HOUR_MS } from '@secagg/schema/internal/time-units';

interface ShortRetention {
  readonly periodMs: number;
  /** Present if the retention covers the signed period, but not the longer time between the fleet's rounds. */
  readonly lengthened?: { readonly retentionHours: number };
}

export const retentionBelowPeriod = defineCondition<ShortRetention>({
  reason: 'retention_below_period',
  title: 'Requests are deleted too early',
  summary: 'The node deletes its requests before a period ends.',
  severity: ({ lengthened }) => (lengthened ? 'due' : 'broken'),
  detail: ({ periodMs, lengthened }) =>
    lengthened
      ? `the fleet collects requests for ${formatDuration(periodMs, 'nearest')}, but this node deletes them after ` +
        formatDuration(lengthened.retentionHours * HOUR_MS)
      : 'this node deletes its data before a period ends, so it cannot take part in rounds',
  remedies: ({ periodMs }) => [
    { actor: 'node_owner', text: `set observationRetentionHours to at least ${getRetentionHours(periodMs)}` },
  ],
});

const CAUSES: Readonly<Record<string, string>> = {
  missed_period: 'arrived outside the periods that this node contributed to',
  unlisted: 'had a model–task pair that the round did not count',
  displaced: 'were observations in a round of signals, or the reverse',
  retention: 'waited longer than observationRetentionHours',
  abandoned: 'were sent to a round whose outcome the node never learned',
  stale: "ended more than one period before they arrived, because of a backlog or because the sender's clock is behind",
};

const REMEDIES: Readonly<Partial<Record<string, Remedy>>> = {
  missed_period: {
    actor: 'node_owner',
    text: 'if the node was down or disconnected, keep it online when a round is due',
  },
  unlisted: {
    actor: 'node_owner',
    text: 'if the fleet lists these models under other names, map them in `aliasesFile`',
  },
  displaced: { actor: 'gateway_owner', text: 'send either signals or observations to this node' },
  retention: { actor: 'node_owner', text: 'raise observationRetentionHours if rounds are often this far apart' },
  abandoned: { actor: 'operator', text: 'check why the outcome of that round was unavailable' },
  stale: { actor: 'gateway_owner', text: "check the sender's clock and its export queue" },
};

interface Expired {
  readonly lastAt: string;
  readonly counts: readonly (readonly [reason: string, requests: number])[];
}

export const requestsExpired = defineCondition<Expired>({
  reason: 'requests_expired',
  title: 'Requests have expired',
  summary: 'Requests [expired without entering a round](rounds.md#periods).',
  severity: 'note',
  detail: ({ lastAt, counts }) =>
    `requests have expired without entering a round, most recently at ${lastAt}; in total, ` +
    counts.map(([reason, requests]) => `${requests} ${CAUSES[reason]}`).join(', and '),
  remedies: ({ counts }) => counts.flatMap(([reason]) => REMEDIES[reason] ?? []),
});
