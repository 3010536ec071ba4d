/** Crash points of a node in its router and committee member roles (apps/router-node/src/failpoint.ts). */
import { type MemberEvent } from '@secagg/protocol/internal/core/member/state';
import { type RouterEvent } from '@secagg/protocol/internal/core/router/state';
import { around, type CrashPoint, type Need, points, serving } from './crash-point';

/**
 * These events need several malicious rounds, a backup, a rollback or a recovery. They are persisted in the same way as the events
 * that have crash points.
 */
type ExcludedEvent = 'quarantine-told' | 'restored' | 'forgotten-round-charged' | 'reach-extended';

const routerEvents: Readonly<Record<Exclude<RouterEvent['type'], ExcludedEvent>, Need>> = {
  'fleet-updated': 'fleet',
  'freshness-taken': 'fleet',
  'epoch-seen': 'round',
  'contribution-prepared': 'round',
  'receipt-received': 'round',
  'opening-shown': 'round',
  'round-settled': 'round',
};
const memberEvents: Readonly<Record<Exclude<MemberEvent['type'], ExcludedEvent>, Need>> = {
  'fleet-updated': 'fleet',
  'freshness-taken': 'fleet',
  'epoch-seen': 'epoch',
  'seat-made': 'epoch',
  'epoch-body-signed': 'epoch',
  'epoch-replaced': 'epoch',
  'epoch-erased': 'epoch',
  reported: 'round',
  voted: 'round',
  answered: 'round',
};

const routerWrites: Readonly<Record<string, Need>> = {
  'router/migration': 'birth',
  'observations/migration': 'birth',
  'router/snapshot': 'round',
  'observations-accepted': 'round',
  'observations-taken': 'round',
  'observations-released': 'round',
  'aggregate-observed': 'observe',
  'signal-put': 'signal',
  check: 'probe',
};
const memberWrites: Readonly<Record<string, Need>> = { 'committee/migration': 'birth', 'committee/snapshot': 'round' };

/** Requests to the coordinator, split into writes and reads. */
const routerPosts: Readonly<Record<string, Need>> = { contribution: 'round' };
const memberPosts: Readonly<Record<string, Need>> = {
  seat: 'epoch',
  'epoch-signature': 'epoch',
  report: 'round',
  vote: 'round',
  transfer: 'transfer',
  answer: 'round',
  outcome: 'round',
};
const routerReads: Readonly<Record<string, Need>> = {
  fleet: 'start',
  freshness: 'start',
  'latest-round': 'start',
  'open-round': 'round',
  'round-status': 'round',
  transcript: 'round',
  inclusion: 'round',
  'attested-outcome': 'round',
};
const memberReads: Readonly<Record<string, Need>> = {
  work: 'start',
  views: 'round',
  arrivals: 'round',
  presence: 'presence',
  transcript: 'round',
};

/** The node's own HTTP operations. */
const operations: Readonly<Record<string, Need>> = {
  'post-observations': 'round',
  'put-signal': 'signal',
  'put-fleet': 'fleet',
  'put-freshness': 'fleet',
  'get-signal': 'probe',
  'get-priors': 'probe',
  'get-history': 'probe',
  'get-own-values': 'probe',
  'get-own-success': 'probe',
  'get-own-comparison': 'probe',
  'get-status': 'round',
  'get-budget-history': 'probe',
  'get-health': 'probe',
  'get-readiness': 'probe',
  'get-store-readiness': 'probe',
  'get-metrics': 'probe',
};

const within = (journal: string) => (event: string) => around(`${journal}/${event}`);
const writePoints = (what: string) => [`before-send:${what}`, `in-send:${what}`, `after-send:${what}`];
const readPoints = (what: string) => [`before-send:${what}`, `after-send:${what}`];

export const routerPoints: readonly CrashPoint[] = [
  ...points('router', routerWrites, around),
  ...points('router', { 'observations-sealed': 'birth' }, (write) => [`in-durable:${write}`, `after-durable:${write}`]),
  ...points('router', routerEvents, within('router')),
  ...points('router', routerPosts, writePoints),
  ...points('router', routerReads, readPoints),
  ...points('router', operations, serving),
];

export const memberPoints: readonly CrashPoint[] = [
  ...points('member', memberWrites, around),
  ...points('member', memberEvents, within('committee')),
  ...points('member', { purge: 'epoch' }, () => ['before-durable:purge', 'after-durable:purge']),
  ...points('member', memberPosts, writePoints),
  ...points('member', memberReads, readPoints),
];
