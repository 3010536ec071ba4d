/** Checks that a round of the classes stays open after an early aggregation, until it has enough routers or is aborted. */
import { randomBytes } from 'node:crypto';
import { type Forgery } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';
import { createSecureAggregationKeys, SecureRewardAggregatorCoordinator, SecureRewardAggregatorNode } from '../src';
import { buildContribution } from '../src/core/router/contribute';
import { toEncryptedContribution } from '../src/local/contribution-json';
import { createSignal, stoppedClock } from './support/owners-fleet';

const PAIR = 'm:t';
const signal = createSignal({ [PAIR]: 2000 });

/** Creates three routers, of which the keys require two. The budget covers one round. */
function start() {
  const time = { nowMs: stoppedClock() };
  const options = { catalogue: [PAIR], minParticipants: 2, privacy: { rounds: 1 }, clock: () => time.nowMs };
  const keys = createSecureAggregationKeys(3, options);
  const coordinator = new SecureRewardAggregatorCoordinator(keys);
  const nodes = keys.routers.map((router) => new SecureRewardAggregatorNode(router, coordinator));
  const contribute = (...routers: number[]): void => {
    for (const i of routers) coordinator.collectContribution(nodes[i].encryptRewardSignal(signal));
  };
  const aggregate = (minParticipants: number) => coordinator.performSecureAggregation({ minParticipants });
  const getSpent = (i: number): number => {
    const { state, limits } = keys.routers[i].party;
    return ledgerBalance(state.ledger, limits.budget, time.nowMs).spentUnits;
  };
  const contributeInvalid = (i: number, forgery: Forgery): void => {
    const { party } = keys.routers[i];
    const round = party.check(coordinator.openRound(), time.nowMs);
    const vector = new Float64Array(round.dimension).fill(2 ** 35);
    const { bytes } = buildContribution(round, party.identity, vector, randomBytes, time.nowMs, forgery);
    coordinator.collectContribution(toEncryptedContribution(bytes));
  };
  return { time, coordinator, nodes, contributeInvalid, contribute, aggregate, getSpent };
}

describe('after an early performSecureAggregation', () => {
  it.each([
    ['the signed minimum', [0], [1, 2], 1],
    ["the call's minimum", [0, 1], [2], 3],
  ])('retains the contributions below %s', (_, early, late, minParticipants) => {
    const { contribute, aggregate } = start();
    contribute(...early);
    expect(aggregate(minParticipants)).toEqual({
      signal: null,
      reason: 'insufficient_participants',
      message: expect.stringContaining('still open'),
    });
    contribute(...late);
    const { signal: sum } = aggregate(3);
    expect(sum).toMatchObject({ aggregation_round: 1, participant_count: 3 });
    expect(Number(sum?.reward_signals[PAIR].total_samples) / 6000).toBeCloseTo(1, 1);
  });

  it('opens the same contributions with a lower minParticipants', () => {
    const { contribute, aggregate } = start();
    contribute(0, 1);
    aggregate(3);
    expect(aggregate(2).signal?.participant_count).toBe(2);
  });

  it("names both ways to finish the round if a router's next signal arrives", () => {
    const { contribute, aggregate } = start();
    contribute(0);
    aggregate(2);
    const message = expect.stringMatching(/performSecureAggregation.*abortRound/);
    expect(() => contribute(0)).toThrow(expect.objectContaining({ code: 'stale_round', message }));
  });

  it('lets routers join for half a period, and then names abortRound', () => {
    const { time, contribute, aggregate } = start();
    contribute(0);
    aggregate(2);
    time.nowMs += 3 * HOUR_MS;
    contribute(1);
    time.nowMs++;
    const message = expect.stringContaining('abortRound');
    expect(() => contribute(2)).toThrow(expect.objectContaining({ code: 'policy', message }));
    expect(aggregate(2).signal?.participant_count).toBe(2);
  });
});

describe('when an invalid contribution leaves too few valid ones', () => {
  const SHORT = { reason: 'insufficient_participants', invalidSenders: ['router-2'] };

  it('names its sender and stays open if the coordinator rejected it', () => {
    const { contribute, contributeInvalid, aggregate } = start();
    contribute(0);
    contributeInvalid(2, 'invalid-proof');
    expect(aggregate(2)).toMatchObject(SHORT);
    contribute(1);
    expect(aggregate(2).signal?.participant_count).toBe(2);
  });

  it('aborts with a refund if the committee rejected it', () => {
    const { nodes, contribute, contributeInvalid, aggregate, getSpent } = start();
    contribute(0);
    contributeInvalid(2, 'false-share');
    const outcome = aggregate(2);
    expect(outcome).toMatchObject({ ...SHORT, message: expect.stringContaining('discarded') });
    nodes[0].receiveResult(outcome.published ?? '');
    expect(getSpent(0)).toBe(0);
  });
});

describe('abortRound', () => {
  it.each([
    ['insufficient_participants', [0]],
    ['policy', [0, 1]],
  ])('refunds the charges with the reason %s', (reason, routers) => {
    const { coordinator, nodes, contribute, aggregate, getSpent } = start();
    contribute(...routers);
    aggregate(3);
    expect(getSpent(0)).toBeGreaterThan(0);
    const outcome = coordinator.abortRound();
    expect(outcome).toMatchObject({ signal: null, reason });
    for (const i of routers) {
      expect(nodes[i].receiveResult(outcome.published ?? '')).toBeUndefined();
      expect(getSpent(i)).toBe(0);
    }
    contribute(0, 1, 2);
    expect(aggregate(3).signal).toMatchObject({ aggregation_round: 2, participant_count: 3 });
  });

  it('refunds a contribution that never reached the coordinator', () => {
    const { coordinator, nodes, getSpent } = start();
    nodes[0].encryptRewardSignal(signal);
    nodes[0].receiveResult(coordinator.abortRound().published ?? '');
    expect(getSpent(0)).toBe(0);
  });

  it("refunds a round that has outlived its committee's keys", () => {
    const { time, coordinator, nodes, contribute, aggregate, getSpent } = start();
    contribute(0);
    time.nowMs += 10 * DAY_MS;
    nodes[0].receiveResult(coordinator.abortRound().published ?? '');
    expect(getSpent(0)).toBe(0);
    contribute(0, 1);
    expect(aggregate(2).signal?.participant_count).toBe(2);
  });

  it('does not affect a round that has been opened', () => {
    const { coordinator, contribute, aggregate } = start();
    contribute(0, 1);
    aggregate(2);
    expect(coordinator.abortRound()).toEqual({ signal: null, reason: 'no_round' });
  });
});
