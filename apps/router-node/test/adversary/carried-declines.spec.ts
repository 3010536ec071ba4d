/**
 * A node must decide whether it can carry when it checks the announcement. The store reads the totals after the period's
 * rows, so a decision that it could still change would reveal how much data the node has.
 */
import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type RoundConfig } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { MAX_CARRY_MS } from '@secagg/schema/internal/layout/spans';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { random } from '@secagg/test-support/random';
import { RetainedRounds } from '../../src/rounds/retained-rounds';

const START_MS = Date.UTC(2026, 0, 1);
const DURATION_MS = 60_000;
const minimum = { routers: 3, requests: 400, measures: {} };
const layout = createSignedLayout({ pairs: { models: ['a'], maxRequests: 2500, quotas: true, minimum, carry: true } });
const declined = expect.objectContaining({ details: expect.objectContaining({ check: 'carry.totals' }) });

let fleet: LocalFleet;
let retained: RetainedRounds;
let nowMs: number;
let first: RoundConfig;
const participations = new Map<string, object>();

/** Contributes to a round, and returns its announcement and a function that publishes it. */
function contribute(): { config: RoundConfig; publish: () => void } {
  const plan: Omit<RoundPlan, 'cluster' | 'round'> = {
    ...{ keys: [], fields: [], maxRequestsPerRouter: 2500, minParticipantsPerGroup: 3, maxParticipants: 3 },
    privacy: { unit: 'request', rho: 0.01, assumedColluders: 1, deltaInverse: 1_000_000 },
    ...{ startMs: nowMs - 1000, sendDelayMs: 0, durationMs: DURATION_MS },
  };
  const { key, config } = fleet.announce(plan, nowMs);
  const { announcement } = roundOf(fleet.coordinator.state, key).verified;
  fleet.coordinator.state.rounds.delete(key);
  retained.enter(config);
  participations.set(key, { announcement });
  const publish = (): void => {
    participations.set(key, { announcement, outcome: 'included' });
    retained.settle(key, 'published');
  };
  return { config, publish };
}

function check(sendAtMs: number, without?: string[]): void {
  const rounds = [{ round: first.round, start_ms: first.start_ms, without }];
  const config = { ...first, round: 9, carried: { rounds, keys: [{ key: 0, requests: 1, scores: 1 }] } };
  retained.check(config as RoundConfig, layout, sendAtMs);
}

beforeEach(() => {
  nowMs = START_MS;
  fleet = new LocalFleet({
    ...{ routers: 3, committee: { size: 1, threshold: 1 }, random, nowMs },
    policy: { protocol_versions: [1, 5] },
    cluster: { layout, privacy_units: ['request'], periods: { min_ms: 1000 } },
  });
  fleet.startEpoch(nowMs);
  participations.clear();
  const node = { config: { id: 'node', cluster: fleet.view.policy.clusters[0].cluster }, now: () => nowMs };
  retained = new RetainedRounds(node as never, { state: { participations } } as never, []);
  const round = contribute();
  round.publish();
  first = round.config;
  nowMs += 1000;
});

describe('when the totals are about to expire', () => {
  beforeEach(() => {
    nowMs = START_MS + MAX_CARRY_MS - 5000;
  });

  it('accepts a round whose slot precedes the expiry', () => {
    expect(() => check(nowMs + 5000)).not.toThrow();
  });

  it('declines a round that the store might reach too late', () => {
    expect(() => check(nowMs + 5001)).toThrow(declined);
  });
});

describe('when the outcome of an ordinary round is withheld', () => {
  let publish: () => void;
  beforeEach(() => {
    ({ publish } = contribute());
  });

  it('declines until that outcome arrives, because it can delete totals', () => {
    expect(() => check(nowMs)).toThrow(declined);
    publish();
    expect(() => check(nowMs)).not.toThrow();
  });

  it('accepts a round that exempts the node', () => {
    expect(() => check(nowMs, ['node'])).not.toThrow();
  });

  it('lists no rounds from the deadline onwards', () => {
    expect(retained.list(layout)).toEqual([first.round]);
    nowMs += DAY_MS;
    expect(retained.list(layout)).toEqual([]);
  });
});
