/**
 * A coordinator restored from a backup never reuses a number that it may have signed, and aborts rounds in which it
 * would have to sign again.
 */
import { type RoundNumber, type Signed } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import { announceRound } from '../src/core/coordinator/announce-round';
import { epochInForce, startEpoch } from '../src/core/coordinator/epochs';
import {
  applyAnnounced,
  learnOfAnnouncement,
  nextRoundNumber,
  type RestoredFrom,
  resumeFromBackup,
} from '../src/core/coordinator/numbering';
import { type CoordinatorEvent } from '../src/core/coordinator/state';
import { evidenceOfSecondAnnouncement } from '../src/core/router/check-round';
import { signDocument } from '../src/core/wire/documents';
import { LocalCoordinator } from '../src/local/local-coordinator';
import { type LocalFleet } from '../src/local/local-fleet';
import { runCommittee } from '../src/local/local-member';
import { catchCode, now, plan, quietFleet, Scenario } from './support/scenario';

const HOUR_MS = 3_600_000;

/** Records the events of a fleet's coordinator, so that it can be rebuilt from any prefix of them. */
function journaled(fleet: LocalFleet) {
  const journal: CoordinatorEvent[] = [];
  const follow = (coordinator: LocalCoordinator) => {
    coordinator.onEvent = (event) => journal.push(event);
    return coordinator;
  };
  follow(fleet.coordinator);
  /** Creates a second coordinator with the same key and replays the given events. */
  const rebuilt = (events: readonly CoordinatorEvent[]): LocalCoordinator => {
    const { context } = fleet.coordinator;
    const coordinator = new LocalCoordinator(fleet.view, context.identity, context.timings);
    for (const event of events) coordinator.commit({ events: [event], reply: undefined });
    return coordinator;
  };
  const restored = (events: readonly CoordinatorEvent[], from: RestoredFrom, nowMs: number): LocalCoordinator => {
    const coordinator = rebuilt(events);
    coordinator.commit(resumeFromBackup(coordinator.state, from, nowMs));
    return coordinator;
  };
  return { journal, rebuilt, restored };
}

/** Forms an epoch first if none is active, as after a recovery. */
const announce = (coordinator: LocalCoordinator, fleet: LocalFleet, nowMs: number): number => {
  if (!epochInForce(coordinator.state, nowMs)) {
    coordinator.commit(startEpoch(coordinator.state, HOUR_MS, nowMs));
    runCommittee(coordinator, fleet.members, nowMs);
  }
  coordinator.commit(
    announceRound(coordinator.state, coordinator.context, { ...plan, cluster: fleet.cluster }, nowMs, true),
  );
  return coordinator.state.latestRound.get(fleet.cluster) as number;
};

/** Creates a fleet whose journal already contains an epoch. */
function fleetWithEpoch() {
  const fleet = quietFleet(4, 2, 5);
  const kept = journaled(fleet);
  fleet.startEpoch(now);
  return { fleet, ...kept };
}

it('never reuses a round number, so routers get no evidence against it', () => {
  const { fleet, journal, restored } = fleetWithEpoch();
  const backup = [...journal];
  const lost = new Scenario(fleet).contribute();
  const again = restored(backup, { madeAtMs: now }, now + 1000);
  const number = announce(again, fleet, now + 2000);
  expect(number).toBeGreaterThan(lost.config.round + 4096);
  const [router] = fleet.routers;
  const open = again.open(`${fleet.cluster}/${number}`);
  expect(evidenceOfSecondAnnouncement(router.state, openRoundMessage.decode(open))).toBeUndefined();
  // Routers accept the new number.
  const bytes = router.build(router.check(open, now + 2000), new Float64Array(lost.dimension), now + 2000);
  router.keepReceipt(`${fleet.cluster}/${number}`, again.contribute(`${fleet.cluster}/${number}`, bytes));
});

it('never reuses a number across repeated restores at the maximum rate', () => {
  const { fleet, journal, restored } = fleetWithEpoch();
  const backup = [...journal];
  const used = new Set<number>();
  const lives: LocalCoordinator[] = [fleet.coordinator];
  let atMs = now;
  for (let life = 0; life < 3; life++) {
    // Announce as fast as the rate limit allows for ten minutes. Allocate only the numbers, because there are
    // thousands.
    const { state } = lives[life];
    for (const until = atMs + HOUR_MS / 6; atMs < until; atMs += 60_000) {
      for (let code: string | undefined; code === undefined;) {
        code = catchCode(() => {
          const round = nextRoundNumber(state, fleet.cluster, atMs) as RoundNumber;
          expect(used.has(round)).toBe(false);
          used.add(round);
          applyAnnounced(state, { cluster: fleet.cluster, round, round_time_ms: atMs });
          state.latestRound.set(fleet.cluster, round);
        });
        if (code !== undefined) expect(code).toBe('overloaded');
      }
    }
    lives.push(restored(backup, { madeAtMs: now }, atMs));
  }
  expect(used.size).toBeGreaterThan(3 * 500 + 4096);
});

it('skips numbers in clusters that have no round in the backup', () => {
  const { fleet, journal, restored } = fleetWithEpoch();
  const again = restored([...journal], { madeAtMs: now }, now + HOUR_MS);
  expect(announce(again, fleet, now + HOUR_MS + 1000)).toBeGreaterThan(4096 + 3600);
});

it('starts epochs above any that it may have set up', () => {
  const { fleet, journal, restored } = fleetWithEpoch();
  const backup = [...journal];
  for (let i = 0; i < 3; i++) fleet.startEpoch(now);
  const again = restored([...backup], { madeAtMs: now }, now + 1000);
  const { epoch } = again.commit(startEpoch(again.state, HOUR_MS, now + 1000));
  expect(epoch).toBeGreaterThan(fleet.coordinator.state.epoch?.body.epoch as number);
  for (const member of fleet.members) member.work(again, now + 1000);
  for (const member of fleet.members) member.work(again, now + 1000);
  expect(again.state.epoch?.body.epoch).toBe(epoch);
});

it("announces no round in the backup's epoch, which the members may have erased", () => {
  const { fleet, journal, restored } = fleetWithEpoch();
  const { state, context } = restored([...journal], { madeAtMs: now }, now + 1000);
  expect(catchCode(() => announceRound(state, context, { ...plan, cluster: fleet.cluster }, now + 2000))).toBe(
    'committee_unavailable',
  );
});

describe('rounds that were in progress', () => {
  const lateMs = now + HOUR_MS;
  const runWith = (fleet: LocalFleet, coordinator: LocalCoordinator, scenario: Scenario) => {
    for (let second = 0; second < 70; second++) {
      coordinator.tick(lateMs + 1000 * second);
      for (const member of fleet.members) {
        // Ignore the coordinator's rejections of messages that it can no longer accept.
        catchCode(() => member.work(coordinator, lateMs + 1000 * second));
      }
    }
    return coordinator.state.rounds.get(scenario.key);
  };

  it.each(['collecting', 'checking'] as const)("aborts a round that was %s and returns the routers' data", (phase) => {
    const fleet = quietFleet(4, 2, 5);
    const { journal, restored } = journaled(fleet);
    const scenario = new Scenario(fleet);
    const [late, ...others] = fleet.routers;
    scenario.contribute(others);
    if (phase === 'checking') fleet.coordinator.tick(scenario.closeMs);
    expect(scenario.round.phase).toBe(phase);
    const again = restored([...journal], { madeAtMs: now }, lateMs);
    expect(again.state.rounds.get(scenario.key)).toMatchObject({
      phase: 'aborting',
      abortReason: 'coordinator_restored',
    });
    expect(catchCode(() => again.contribute(scenario.key, scenario.build(late)))).toBe('stale_round');

    const round = runWith(fleet, again, scenario);
    expect(round?.phase).toBe('aborted');
    expect(round?.decision?.body).toMatchObject({ kind: 'abort', reason: 'coordinator_restored' });
    expect(round?.proposal).toBeUndefined();
    const [router] = others;
    expect(router.settle(again, scenario.key, lateMs)).toBeUndefined();
    expect(router.state.participations.get(scenario.key)?.outcome).toBe('aborted');
  });

  it('ends a round undecided if the committee had decided to open it', () => {
    const fleet = quietFleet(4, 2, 5);
    const { journal, restored } = journaled(fleet);
    const scenario = new Scenario(fleet).contribute();
    const backup = [...journal];
    scenario.finish();
    expect(scenario.round.phase).toBe('published');
    const again = restored(backup, { madeAtMs: now }, lateMs);
    expect(runWith(fleet, again, scenario)?.phase).toBe('undecided');
  });

  it.each([1, 3])('completes a proposed round that had %i votes', (votes) => {
    const fleet = quietFleet(4, 2, 5);
    const { journal, restored } = journaled(fleet);
    const scenario = new Scenario(fleet).contribute();
    fleet.coordinator.tick(scenario.closeMs);
    for (const member of fleet.members) member.work(fleet.coordinator, scenario.closeMs);
    fleet.coordinator.tick(scenario.closeMs);
    for (const member of fleet.members.slice(0, votes)) member.work(fleet.coordinator, scenario.closeMs);
    expect(scenario.round.phase).toBe(votes === 3 ? 'answering' : 'voting');
    // The round's original timeouts would have expired long ago.
    const again = restored([...journal], { madeAtMs: now }, lateMs);
    const round = runWith(fleet, again, scenario);
    expect(round?.phase).toBe('published');
  });
});

describe('when the state was rolled back silently', () => {
  const remind = (coordinator: LocalCoordinator, announcement: Signed, nowMs: number) =>
    coordinator.commit(learnOfAnnouncement(coordinator.state, coordinator.context, announcement, nowMs));

  it('skips ahead and aborts open rounds on seeing its own announcement', () => {
    const { fleet, journal, rebuilt } = fleetWithEpoch();
    const open = new Scenario(fleet);
    const copy = [...journal];
    fleet.coordinator.forget(open.key);
    const lost = new Scenario(fleet, {}, now + HOUR_MS);
    const { announcement } = lost.round.verified;
    const again = rebuilt(copy);
    remind(again, announcement, now + 2 * HOUR_MS);
    expect(again.state.rounds.get(open.key)).toMatchObject({ phase: 'aborting', abortReason: 'coordinator_restored' });
    const number = announce(again, fleet, now + 2 * HOUR_MS + 1000);
    expect(number).toBeGreaterThan(lost.config.round + 3600);
    // Receiving the same announcement again has no effect.
    const { steps } = again;
    remind(again, announcement, now + 2 * HOUR_MS);
    expect(again.steps).toBe(steps);
  });

  it('skips ahead from an empty state with old documents', () => {
    const { fleet, journal, rebuilt } = fleetWithEpoch();
    const later = now + 40 * 24 * HOUR_MS;
    fleet.startEpoch(later);
    const lost = new Scenario(fleet, {}, later);
    const empty = rebuilt([]);
    remind(empty, lost.round.verified.announcement, later + 1000);
    expect(empty.state.numbering.skippedTo.get(fleet.cluster)).toBeGreaterThan(lost.config.round + 4096);
    expect(empty.state.numbering.epochsSkippedTo).toBeGreaterThan(lost.config.epoch);
    expect(journal.length).toBeGreaterThan(0);
  });

  it('rejects announcements that it did not sign', () => {
    const { fleet, rebuilt } = fleetWithEpoch();
    const { announcement } = new Scenario(fleet).round.verified;
    const empty = rebuilt([]);
    const config = roundConfigMessage.decode(announcement.body);
    const stranger = fleet.routers[0].identity;
    for (const forged of [
      { ...announcement, signature: new Uint8Array(64) },
      signDocument(roundConfigMessage, config.fleet, { ...config, round: 7 as never }, stranger.secretKey),
      signDocument(
        roundConfigMessage,
        config.fleet,
        { ...config, coordinator: stranger.id },
        fleet.coordinator.context.identity.secretKey,
      ),
    ])
      expect(catchCode(() => remind(empty, forged, now))).toBe('bad_signature');
    expect(empty.steps).toBe(0);
  });

  it('ignores announcements of rounds that it knows or has released', () => {
    const { fleet } = fleetWithEpoch();
    const { coordinator } = fleet;
    const scenario = new Scenario(fleet);
    const { announcement } = scenario.round.verified;
    const { steps } = coordinator;
    remind(coordinator, announcement, now);
    coordinator.forget(scenario.key);
    remind(coordinator, announcement, now);
    expect(coordinator.steps).toBe(steps);
  });
});

describe('when the used numbers cannot be bounded', () => {
  const resume = (from: RestoredFrom, nowMs: number) => {
    const { state } = fleetWithEpoch().fleet.coordinator;
    return () => resumeFromBackup(state, from, nowMs);
  };

  it('fails if the clock is behind or the backup is too old', () => {
    expect(catchCode(resume({ madeAtMs: now }, now - 1))).toBe('unavailable');
    expect(catchCode(resume({ madeAtMs: now }, now + 13 * 24 * HOUR_MS))).toBe('unavailable');
    // If the backup time is unknown, the latest timestamp in the state is used.
    expect(catchCode(resume({}, now + 13 * 24 * HOUR_MS))).toBe('unavailable');
  });

  it('uses the bound that the operator gives', () => {
    const { journal, restored } = fleetWithEpoch();
    const later = now + 400 * 24 * HOUR_MS;
    const again = restored([...journal], { assumedNumbers: 500 }, later);
    expect(again.state.numbering).toMatchObject({ skipped: 500, epochsSkippedTo: 501 });
  });
});

it('allocates the same numbers when the journal is replayed over a snapshot', () => {
  const { fleet, journal, rebuilt, restored } = fleetWithEpoch();
  announce(fleet.coordinator, fleet, now);
  const again = restored([...journal], { madeAtMs: now }, now + 1000);
  const entries: CoordinatorEvent[] = [...journal];
  entries.push(...resumeFromBackup(rebuilt(entries).state, { madeAtMs: now }, now + 1000).events);
  again.onEvent = (event) => event.type !== 'round-announced' && entries.push(event);
  const number = announce(again, fleet, now + 5000);
  // The snapshot has the latest number. The entries that produced it are gone, but earlier entries remain.
  const fromSnapshot = rebuilt([]);
  fromSnapshot.state.latestRound.set(fleet.cluster, number);
  for (const event of entries) fromSnapshot.commit({ events: [event], reply: undefined });
  expect(announce(fromSnapshot, fleet, now + 6000)).toBe(number + 1);
});

it('continues to announce rounds after the clock is set back', () => {
  const { fleet } = fleetWithEpoch();
  const first = announce(fleet.coordinator, fleet, now + 24 * HOUR_MS);
  expect([0, 1, 2].map((second) => announce(fleet.coordinator, fleet, now + 1000 * second) - first)).toEqual([1, 2, 3]);
});
