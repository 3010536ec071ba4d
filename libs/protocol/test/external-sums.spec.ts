/**
 * Coordinators that share a journal record only the headers of contributions, and sum the ciphertexts outside the
 * journal.
 */
import { randomBytes } from 'node:crypto';
import { WordSum } from '@secagg/crypto/internal/pad/words';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { tickRound } from '../src/core/coordinator/decide-round';
import { isOpenable, publishRound } from '../src/core/coordinator/open-sums';
import { evolveCoordinator } from '../src/core/coordinator/role';
import { acceptedContribution } from '../src/core/coordinator/round-helpers';
import { type CoordinatorEvent, emptyCoordinator, type RoundState } from '../src/core/coordinator/state';
import { roundKey } from '../src/core/round/verified-round';
import { LocalFleet } from '../src/local/local-fleet';
import { runCommittee } from '../src/local/local-member';

const now = Date.UTC(2026, 0, 1);
type Accepted = Extract<CoordinatorEvent, { type: 'contribution-accepted' }>;

describe('a round whose ciphertexts are summed outside the journal', () => {
  const fleet = new LocalFleet({ routers: 7, committee: { size: 4, threshold: 2 }, random: randomBytes, nowMs: now });
  const { coordinator } = fleet;
  const events: CoordinatorEvent[] = [];
  const commit = coordinator.commit.bind(coordinator);
  coordinator.commit = (step) => {
    events.push(...step.events);
    return commit(step);
  };
  fleet.startEpoch(now);
  const plan = {
    keys: ['m:t'],
    fields: defaultFields(),
    maxRequestsPerRouter: 10,
    minParticipantsPerGroup: 2,
    maxParticipants: 8,
    privacy: { unit: 'request' as const, rho: 0.1, deltaInverse: 1_000_000 },
    sendDelayMs: 0,
    durationMs: 1000,
  };
  const { key } = fleet.announce(plan, now);
  for (const router of fleet.routers)
    router.send(coordinator, key, router.contribution(coordinator, key, new Float64Array(3), now));
  runCommittee(coordinator, fleet.members, now + 1000);
  const accepted = events.filter((event): event is Accepted => event.type === 'contribution-accepted');
  const opening = events.findIndex(({ type }) => type === 'round-published');
  const listed: CoordinatorEvent[] = [accepted.slice(0, 4), accepted.slice(4)].map((part) => ({
    type: 'contributions-listed',
    key,
    headers: part.map(({ bytes }) => acceptedContribution(bytes).checked.signed),
  }));

  function replica() {
    const state = emptyCoordinator(coordinator.state.view);
    for (const event of events.slice(0, opening)) {
      if (event.type === 'round-closed') for (const list of listed) evolveCoordinator(state, list);
      if (event.type !== 'contribution-accepted') evolveCoordinator(state, event);
    }
    return { state, round: state.rounds.get(key) as RoundState };
  }
  /** Sums the ciphertexts in two parts, as two separate tasks would. */
  function sumInParts({ verified: { dimension, config } }: RoundState): WordSum[] {
    return Array.from({ length: config.groups }, (_, group) => {
      const parts = [accepted.slice(0, 3), accepted.slice(3)].map((part) => {
        const sum = new WordSum(dimension, config.layout.word_bits);
        for (const { bytes } of part) {
          const { checked, contribution } = acceptedContribution(bytes);
          if (checked.header.group === group) sum.addPacked(contribution.ciphertext);
        }
        return sum.toPacked();
      });
      const total = new WordSum(dimension, config.layout.word_bits);
      for (const words of parts) total.addPacked(words);
      return total;
    });
  }

  it('reaches the same set, decision and pieces without any ciphertext', () => {
    const { round } = replica();
    const whole = coordinator.state.rounds.get(key) as RoundState;
    expect(accepted).toHaveLength(7);
    expect(round.accepted).toEqual(whole.accepted);
    expect(round.headersRoot).toEqual(whole.headersRoot);
    expect(round.decision?.hash).toEqual(whole.decision?.hash);
    expect([round.phase, isOpenable(round)]).toEqual(['answering', true]);
  });

  it('is not opened without the sums of its contributions', () => {
    const { state, round } = replica();
    expect(tickRound(state, coordinator.context, key, now + 2000)).toEqual([]);
    expect(publishRound(state, key, coordinator.contributions(key))).toEqual([]);
    expect(round.phase).toBe('answering');
  });

  it('opens once, to the same result, from the partial sums', () => {
    const { state, round } = replica();
    const step = publishRound(state, key, new Map(), sumInParts(round));
    expect(step).toEqual([events[opening]]);
    for (const event of step) evolveCoordinator(state, event);
    expect(publishRound(state, key, new Map(), sumInParts(round))).toEqual([]);
  });

  it('leaves the ledgers unchanged when it is released', () => {
    const { state } = replica();
    const ledgers = new Map(state.ledgers);
    evolveCoordinator(state, { type: 'round-released', key });
    evolveCoordinator(state, { type: 'round-released', key: roundKey('ab'.repeat(16), 9) });
    expect(state.rounds.size).toBe(0);
    expect(state.ledgers).toEqual(ledgers);
    expect([...state.latestRound.values()]).toEqual([1]);
  });
});
