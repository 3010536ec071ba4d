import { roundOf, type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { random } from '@secagg/test-support/random';
import { signPairs } from '../../test/support/signed-pairs';
import { abortRemovedMode } from './removed-modes';

const NOW_MS = Date.UTC(2026, 0, 1);

/** Announces a round, to which every router contributes. */
function setUp(terms: Partial<ReturnType<typeof signPairs>> = {}) {
  const fleet = new LocalFleet({ routers: 3, committee: { size: 1, threshold: 1 }, random, nowMs: NOW_MS, ...terms });
  const { coordinator, members, routers } = fleet;
  fleet.startEpoch(NOW_MS);
  const privacy = { unit: 'request', rho: 0.001, assumedColluders: 0, deltaInverse: 1_000_000 } as const;
  const sizes = { maxRequestsPerRouter: 10, minParticipantsPerGroup: 3, maxParticipants: 3 };
  const plan = { keys: ['m:general'], fields: defaultFields(), ...sizes, privacy, sendDelayMs: 0, durationMs: 1000 };
  const { key, config } = fleet.announce(plan, NOW_MS);
  for (const router of routers)
    router.send(coordinator, key, router.contribution(coordinator, key, accumulate(config.layout, []).vector, NOW_MS));
  const finish = (): void => {
    for (const delayMs of [0, 1000]) runCommittee(coordinator, members, NOW_MS + delayMs);
  };
  return { coordinator, round: roundOf(coordinator.state, key), finish };
}

describe('without signed pairs', () => {
  it.each(['collecting', 'checking'])('aborts a round that is %s', (phase) => {
    const { coordinator, round, finish } = setUp();
    if (phase === 'checking') coordinator.tick(NOW_MS);
    expect(round.phase).toBe(phase);
    coordinator.commit({ events: abortRemovedMode(round, NOW_MS), reply: undefined });
    finish();
    expect(round).toMatchObject({ phase: 'aborted', abortReason: 'policy' });
  });

  it('lets a round finish once its set has been proposed', () => {
    const { coordinator, round, finish } = setUp();
    const continued = new Set<RoundState['phase']>();
    coordinator.onEvent = () => {
      if (abortRemovedMode(round, NOW_MS).length === 0) continued.add(round.phase);
    };
    finish();
    expect([...continued]).toEqual(expect.arrayContaining(['voting', 'answering']));
  });
});

it('lets a round with signed pairs continue', () => {
  expect(abortRemovedMode(setUp(signPairs()).round, NOW_MS)).toEqual([]);
});
