/** How long signed documents are valid (docs/reference/fleet.md, "Keeping documents fresh"). */
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';
import { type Term } from '../term';
import { relyOnLimit } from '../wording';

const VALID_DAYS = 365;
const GRACE_HOURS = 24;

export const validDays: Term<number> = {
  scope: 'fleet',
  option: {
    flags: '--valid-days <n>',
    group: 'Signed documents',
    help: 'days until the policy expires',
    parse: ({ positiveCount }) => positiveCount,
  },
  default: { text: String(VALID_DAYS), choose: () => VALID_DAYS, isRenewed: true },
  write: ({ policy }, days) => (policy.not_after_ms = policy.issued_at_ms + days * DAY_MS),
  requires: null,
  since: null,
  protection: null,
  wording: {},
  weaker: [],
};

export const freshnessHours: Term<number> = {
  scope: 'fleet',
  option: {
    flags: '--freshness-hours <n>',
    group: 'Signed documents',
    help:
      'maximum age of the freshness statement in hours; 0 disables statements, so parties cannot detect a ' +
      'coordinator that withholds new documents',
    parse: ({ nonNegative }) => nonNegative,
  },
  default: { text: '168', choose: () => 168 },
  write({ policy }, hours) {
    const maxAgeMs = Math.round(hours * HOUR_MS);
    const graceMs = policy.freshness?.grace_ms ?? GRACE_HOURS * HOUR_MS;
    policy.freshness = maxAgeMs === 0 ? undefined : { max_age_ms: maxAgeMs, grace_ms: graceMs };
  },
  requires: null,
  since: null,
  protection: null,
  wording: {},
  weaker: [
    relyOnLimit(
      'freshness_hours',
      ['the coordinator can hide a revocation for', 'hours'],
      ({ policy: { freshness } }) => (freshness ? (freshness.max_age_ms + freshness.grace_ms) / HOUR_MS : null),
    ),
  ],
};

export const freshnessGraceHours: Term<number> = {
  scope: 'fleet',
  option: {
    flags: '--freshness-grace-hours <n>',
    group: 'Signed documents',
    help: 'hours that parties keep working after the freshness statement expires',
    parse: ({ nonNegative }) => nonNegative,
  },
  default: { text: String(GRACE_HOURS), choose: () => GRACE_HOURS },
  write({ policy: { freshness } }, hours) {
    if (freshness) freshness.grace_ms = Math.round(hours * HOUR_MS);
  },
  requires: ({ policy, options }) =>
    options.freshnessGraceHours !== undefined &&
    !policy.freshness &&
    '--freshness-grace-hours requires freshness statements; enable them with --freshness-hours <n>',
  since: null,
  protection: null,
  wording: {},
  // `freshness_hours` includes the grace period.
  weaker: [],
};

export const clockToleranceS: Term<number> = {
  scope: 'fleet',
  option: {
    flags: '--clock-tolerance-s <n>',
    group: 'Signed documents',
    help: 'maximum clock skew in seconds',
    parse: ({ positiveCount }) => positiveCount,
  },
  default: { text: '60', choose: () => 60 },
  write: ({ policy }, seconds) => (policy.clock_tolerance_ms = seconds * 1000),
  requires: null,
  since: null,
  protection: null,
  wording: {},
  // The tolerance extends epochs and freshness statements, and lets the coordinator shorten a period by up to a tenth.
  weaker: [
    relyOnLimit(
      'clock_tolerance_s',
      ["the coordinator's clock can differ from this node's by", 'seconds'],
      ({ policy }) => policy.clock_tolerance_ms / 1000,
    ),
  ],
};
