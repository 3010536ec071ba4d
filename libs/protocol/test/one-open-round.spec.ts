/** A cluster has only one open round at a time, unless a second one is explicitly requested. */
import { announceRound, type RoundPlan } from '../src/core/coordinator/announce-round';
import { catchCode, now, plan, quietFleet } from './support/scenario';

const start = () => {
  const fleet = quietFleet(1, 1, 3);
  fleet.startEpoch(now);
  const { coordinator, cluster } = fleet;
  const { state, context } = coordinator;
  const announce = (nowMs: number, beside?: boolean, target: RoundPlan['cluster'] = cluster) =>
    coordinator.commit(announceRound(state, context, { ...plan, cluster: target }, nowMs, beside));
  return { state, coordinator, announce };
};

it('rejects a second round and reports the one that is open', () => {
  const { state, announce } = start();
  announce(now);
  const before = coordinatorFacts(state);
  expect(() => announce(now + 1)).toThrow(
    expect.objectContaining({ code: 'round_open', details: { round: 1, deadline: '2026-01-01T00:00:01.000Z' } }),
  );
  expect(coordinatorFacts(state)).toEqual(before);
});

it('allows a second round on request, and a third once both close', () => {
  const { state, coordinator, announce } = start();
  announce(now);
  announce(now + 500, true);
  expect([...state.rounds.values()].map(({ phase }) => phase)).toEqual(['collecting', 'collecting']);
  coordinator.tick(now + 1200);
  expect(catchCode(() => announce(now + 1200))).toBe('round_open');
  coordinator.tick(now + 1600);
  expect(catchCode(() => announce(now + 1600))).toBeUndefined();
});

it('applies the rule to each cluster separately', () => {
  const { announce } = start();
  announce(now);
  // Another cluster passes this check, and fails only because the policy does not include it.
  expect(catchCode(() => announce(now, false, 'c0ffee00c0ffee00' as RoundPlan['cluster']))).toBe('policy');
});

const coordinatorFacts = ({ rounds, latestRound }: ReturnType<typeof start>['state']) => ({
  rounds: [...rounds.keys()],
  latest: [...latestRound],
});
