import { createTasks } from '@secagg/fixtures/tasks';
import { verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { SecaggError } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { random } from '@secagg/test-support/random';
import { pino } from 'pino';
import { memoryJournal } from '../../test/support/memory-journal';
import { type RuntimeState } from '../state/runtime-state';
import { EvidenceRecorder } from './misbehaviour';

const start = Date.UTC(2026, 0, 1);

/** Returns a coordinator's state in which a member has disputed the forged proof of router-0. */
function disputeForgedProof() {
  const layout = createSignedLayout({ measures: ['success'], pairs: { models: ['m'], maxRequests: 10 } });
  const fleet = new LocalFleet({
    routers: 4,
    committee: { size: 4, threshold: 2 },
    random,
    nowMs: start,
    cluster: { unsafe_no_noise: true, privacy_units: ['request'], layout },
    policy: { protocol_versions: [1, 3, 4] },
    limits: { unsafeNoNoise: true },
  });
  fleet.startEpoch(start);
  const { coordinator, routers, members } = fleet;
  const { key } = fleet.announce(
    {
      keys: ['m:t'],
      fields: defaultFields(),
      maxRequestsPerRouter: 10,
      minParticipantsPerGroup: 1,
      maxParticipants: 4,
      privacy: { unit: 'request', rho: 'unsafe-none', assumedColluders: 0, deltaInverse: 1e6 },
      sendDelayMs: 0,
      durationMs: 1000,
    },
    start,
  );
  const { verified } = coordinator.state.rounds.get(key)!;
  const vector = new Float64Array(verified.dimension).fill(1e6);
  const { bytes } = buildContribution(verified, routers[0].identity, vector, random, start, 'false-share');
  coordinator.contribute(key, bytes);
  // Members dispute a proof only if they have also confirmed one.
  routers[1].send(coordinator, key, routers[1].contribution(coordinator, key, new Float64Array(2), start));
  coordinator.tick(start + 1000);
  for (const member of members) member.work(coordinator, start + 1000);
  // The local coordinator settles disputes itself, so remove its evidence.
  coordinator.state.misbehaviour.clear();
  return { fleet, stored: { router: routers[0].identity.id, bytes } };
}

describe('when the database fails while a disputed contribution is loaded', () => {
  it('retries and names the router', async () => {
    const { fleet, stored } = disputeForgedProof();
    let failures = 2;
    const store = {
      async *contributions() {
        if (failures-- > 0) throw new SecaggError('unavailable', 'the database is unreachable');
        yield stored;
      },
    };
    const runtime = {
      journal: memoryJournal(fleet.coordinator.state),
      store,
      tasks: createTasks(),
      now: () => start,
    } as unknown as RuntimeState;

    await new Promise((resolve, reject) => {
      const log = pino(
        { level: 'error' },
        { write: (line) => line.includes('invalid evidence') && reject(new Error(line)) },
      );
      new EvidenceRecorder(runtime, log, resolve);
    });

    const [{ evidence }] = runtime.journal.state.misbehaviour.values();
    expect(verifyEvidence(fleet.authority.publicKey, evidence)).toMatchObject({
      kind: 'invalid-input',
      party: 'router-0',
    });
  });
});
