/** Periods make every sum cover the same span of time (docs/reference/rounds.md, "Periods"). No option removes them. */
import { type ClusterPolicy } from '@secagg/schema';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';
import * as z from 'zod';
import { describeMissingPeriods } from '../../core/round/periods';
import { relyOn, type Term } from '../term';
import { formatLimit } from '../wording';

/** A node deletes its data after a week by default, and a round may be late. */
export const MAX_PERIOD_MS = 6 * DAY_MS;

export function describePeriods(cluster: ClusterPolicy): string | undefined {
  if (cluster.periods)
    return `every sum covers the same period of ${formatDuration(cluster.periods.min_ms)} or more, at three quarters or more of the routers`;
  const note = describeMissingPeriods(cluster);
  return note && `${note.detail}; ${note.action}`;
}

export const periods: Term<boolean> = {
  scope: 'layout',
  option: {
    flags: '--periods',
    group: 'Privacy',
    help: 'make every sum cover the same period at three quarters of the routers',
    parse: null,
  },
  default: { text: 'on, except with --dev', choose: ({ options }) => !options.dev },
  retain: ({ cluster }) => cluster.periods !== undefined,
  write({ cluster, facts }, isOn) {
    if (isOn) cluster.periods ??= { min_ms: facts.intervalMs ?? DEFAULT_ROUND_PLAN.periodMs };
  },
  requires: null,
  since: null,
  protection: { name: 'periods', declinedBy: '--dev', isMissing: ({ cluster }) => !cluster.periods },
  describe: null,
  wording: {
    show: ({ cluster }) => ({ periods: cluster.periods ? formatDuration(cluster.periods.min_ms) : 'none' }),
    warn: null,
    warnAboutChange: (before, after) => [
      after.periods &&
        !before.periods &&
        after.layout?.input === 'signals' &&
        after.layout.measures.includes('latency') &&
        'with periods, a node rejects signals that lack a required latency bound; see secagg join --signal-measures',
    ],
    // The saved guarantee has `describePeriods` among its conditions.
    consent: ({ cluster }, { unit }) =>
      unit === 'request' &&
      !cluster.periods && {
        full: [],
        summary: ["The fleet has no periods, so an extra round can publish your router's own totals."],
      },
  },
  weaker: [],
};

export const everyS: Term<number> = {
  scope: 'layout',
  option: {
    flags: '--every-s <n>',
    group: 'Setup',
    help: 'seconds in a period',
    parse: ({ positiveCount }) => positiveCount,
  },
  // New periods already have the length of the interval that the operator chose, or the default length.
  default: { text: "6 hours, or the interval of an existing cluster's schedule", choose: () => undefined },
  retain: () => undefined,
  write({ cluster }, seconds) {
    if (cluster.periods) cluster.periods.min_ms = Math.round(seconds * 1000);
  },
  requires: ({ cluster }) =>
    cluster.periods &&
    cluster.periods.min_ms > MAX_PERIOD_MS &&
    `with periods, --every-s must be at most ${MAX_PERIOD_MS / 1000}, because nodes retain a week of data, got ${cluster.periods.min_ms / 1000}`,
  since: null,
  protection: null,
  describe: null,
  wording: {},
  weaker: [
    relyOn({
      key: 'period_hours',
      schema: z.number(),
      read: ({ cluster }) => (cluster.periods?.min_ms ?? 0) / HOUR_MS,
      describeWeaker: (earlier, active) =>
        active < earlier && `a sum needs to cover only ${formatLimit(active)} hours instead of ${formatLimit(earlier)}`,
    }),
  ],
};
