/** The rate limit for setups bounds the epochs that a recovery skips. */
import { DAY_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { MAX_NUMBER_GAP } from '../src/core/epoch/verified-epoch';
import {
  highestRoundNumber,
  learnOfAnnouncement,
  listUsedNumbers,
  nextEpochNumber,
  resumeAfterRollback,
  resumeFromBackup,
} from '../src/core/coordinator/numbering';
import { releaseEpochs, startEpoch } from '../src/core/coordinator/epochs';
import { receiveProgressProof } from '../src/core/coordinator/progress-proofs';
import { type CoordinatorEvent } from '../src/core/coordinator/state';
import { LocalCoordinator } from '../src/local/local-coordinator';
import { catchCode, now, quietFleet, Scenario } from './support/scenario';

const fleet = quietFleet(4, 2, 4);
const journal: CoordinatorEvent[] = [];
fleet.coordinator.onEvent = (event) => journal.push(event);
fleet.startEpoch(now);
const backup = [...journal];
const { transcript } = new Scenario(fleet).contribute().finish();

function replay(events: readonly CoordinatorEvent[]): LocalCoordinator {
  const { identity, timings } = fleet.coordinator.context;
  const coordinator = new LocalCoordinator(fleet.view, identity, timings);
  coordinator.commit({ events, reply: undefined });
  return coordinator;
}

/** Starts setups until the limit rejects one, and returns their events. */
function exhaustSetups(coordinator: LocalCoordinator, nowMs: number): CoordinatorEvent[] {
  const events: CoordinatorEvent[] = [];
  const code = catchCode(() => {
    while (events.length < 10_000) {
      const step = startEpoch(coordinator.state, DAY_MS, nowMs);
      coordinator.commit(step);
      coordinator.commit(releaseEpochs(coordinator.state));
      events.push(...step.events);
    }
  });
  expect(code).toBe('overloaded');
  return events;
}

describe('after a burst of setups', () => {
  const coordinator = replay([]);
  const burst = exhaustSetups(coordinator, now);
  const restart = (): LocalCoordinator => replay(burst.slice(-1));

  it('has allowed 4096 of them', () => expect(burst).toHaveLength(4096));

  it('allows one per minute, also after a restart', () => {
    expect(exhaustSetups(restart(), now)).toHaveLength(0);
    expect(exhaustSetups(restart(), now + 10 * MINUTE_MS)).toHaveLength(10);
  });

  it('allows another burst if the clock is set back', () =>
    expect(exhaustSetups(restart(), now - DAY_MS)).toHaveLength(4096));

  it('allows another burst after a recovery', () => {
    const restored = restart();
    restored.commit(resumeFromBackup(restored.state, { madeAtMs: now }, now));
    expect(exhaustSetups(restored, now)).toHaveLength(4096);
  });
});

describe('after a day of setups at the highest rate', () => {
  const laterMs = now + DAY_MS;
  const lost = replay(backup);
  for (const atMs of [now, laterMs]) exhaustSetups(lost, atMs);
  const { epoch_certificate, announcement } = transcript;

  it.each<
    [string, readonly CoordinatorEvent[], (coordinator: LocalCoordinator) => ReturnType<typeof resumeFromBackup>]
  >([
    ['a restore', backup, ({ state }) => resumeFromBackup(state, { madeAtMs: now }, laterMs)],
    ['a failover', backup, ({ state }) => resumeAfterRollback(state, listUsedNumbers(state), DAY_MS, laterMs)],
    ['an announcement', [], ({ state, context }) => learnOfAnnouncement(state, context, announcement, laterMs)],
    ['a certificate', [], ({ state }) => receiveProgressProof(state, { v: 1, epoch_certificate }, laterMs)],
  ])('%s skips every used epoch, but far fewer than rounds', (_, events, recover) => {
    const coordinator = replay(events);
    coordinator.commit(recover(coordinator));
    const next = nextEpochNumber(coordinator.state);
    expect(next).toBeGreaterThanOrEqual(nextEpochNumber(lost.state));
    expect(next).toBeLessThan(MAX_NUMBER_GAP / 50);
    expect(highestRoundNumber(coordinator.state, fleet.cluster)).toBeGreaterThan(4096 + 86_400);
  });
});

it('skips as many epochs as rounds for a backup of 0.12.0', () => {
  const unlimited = backup.map((event) =>
    event.type === 'epoch-started' ? { type: event.type, terms: event.terms } : event,
  );
  const coordinator = replay(unlimited);
  coordinator.commit(resumeFromBackup(coordinator.state, { madeAtMs: now }, now + DAY_MS));
  expect(nextEpochNumber(coordinator.state)).toBeGreaterThan(1 + 4096 + 86_400);
});
