/**
 * Simulates weeks of fleet activity in a coordinator's database, using real events for rounds, epochs and certificate
 * renewals. A few routers contribute, and each round is released when the next one finishes.
 */
import { createTasks } from '@secagg/fixtures/tasks';
import { Changes } from '@secagg/http/changes';
import { receiveEnrolment } from '@secagg/protocol/internal/core/coordinator/enrolments';
import { releaseEpochs } from '@secagg/protocol/internal/core/coordinator/epochs';
import { type CoordinatorEvent, roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { issueCertificate, signRoster } from '@secagg/protocol/internal/core/fleet/authority';
import { askToRenew } from '@secagg/protocol/internal/core/fleet/enrolment';
import { updateFleet } from '@secagg/protocol/internal/core/fleet/update-fleet';
import { type LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { runCommittee } from '@secagg/protocol/internal/local/local-member';
import { type Signed } from '@secagg/schema';
import { enrolmentRequestMessage } from '@secagg/schema/internal/messages/fleet';
import { contributionMessage } from '@secagg/schema/internal/messages/round';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { pino } from 'pino';
import { type StorageBackend } from '../../src/storage-backend';
import { type Config } from '../../src/config';
import { openStorageBackend } from '../../src/startup/load-state';
import { type JournalLog } from '../../src/store/journal-log';

const HOUR_MS = 3_600_000;
const WEEK_MS = 168 * HOUR_MS;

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

export interface Life {
  readonly weeks: number;
  readonly roundsAWeek: number;
  /** The number of routers that renew their certificates each week. */
  readonly renewals: number;
  readonly fromMs: number;
}

/** Opens a fleet's coordinator database, as startup does. */
export const openFor = (fleet: LocalFleet, config: object, nowMs: number): Promise<StorageBackend> =>
  openStorageBackend({
    config: config as Config,
    authorityKey: fleet.authority.publicKey,
    documents: fleet.view.documents,
    validateFleet: async () => undefined,
    changes: new Changes(),
    tasks: createTasks(),
    logger: pino({ level: 'silent' }),
    now: () => nowMs,
    onFailure: (error) => {
      throw error;
    },
  });

/** @param backend A new backend, initialised with the documents of a newly created fleet. */
export async function simulateWeeks(
  fleet: LocalFleet,
  backend: StorageBackend,
  { weeks, roundsAWeek, renewals, fromMs }: Life,
) {
  const { coordinator, members, routers } = fleet;
  const { journal, store, replica } = backend;
  const events: CoordinatorEvent[] = [];
  coordinator.onEvent = (event) => events.push(event);
  const write = () => {
    const all = events.splice(0).map((event) => (replica ? besideJournal(event) : event));
    return journal.record(() => all);
  };
  const active = routers.slice(0, Math.max(members.length, 3));
  const others = routers.slice(active.length);
  let before: string | undefined;
  for (let week = 0; week < weeks; week++) {
    const startMs = fromMs + week * WEEK_MS;
    for (let i = 0; i < renewals; i++) {
      const { identity } = others[(week * renewals + i) % others.length];
      const request = enrolmentRequestMessage.encode(askToRenew(coordinator.state.view, identity));
      coordinator.commit({ events: receiveEnrolment(coordinator.state, request, startMs), reply: undefined });
    }
    const documents = nextRoster(fleet, startMs);
    for (const party of [coordinator, ...members, ...active])
      party.commit({ events: updateFleet(party.state.view, documents, startMs), reply: undefined });
    fleet.startEpoch(startMs);
    coordinator.commit(releaseEpochs(coordinator.state));
    await write();
    for (let i = 0; i < roundsAWeek; i++) {
      const nowMs = startMs + (i * WEEK_MS) / roundsAWeek;
      const { key } = fleet.announce(plan, nowMs);
      for (const router of active.slice(0, 3))
        router.send(coordinator, key, router.contribution(coordinator, key, new Float64Array(3), nowMs));
      runCommittee(coordinator, members, nowMs + 1000);
      await write();
      const { verified, phase, accepted } = roundOf(coordinator.state, key);
      const { cluster, round } = verified.config;
      await store.finishRound(
        { key, cluster, round, phase, contributions: accepted.size, finishedAtMs: nowMs + 1000 },
        { transcript: coordinator.publish(key), signal: '{}' },
      );
      if (before !== undefined) {
        coordinator.commit({ events: [{ type: 'round-released', key: before }], reply: undefined });
        fleet.forget(before);
        await write();
      }
      before = key;
    }
  }
}

/** Converts an event to the replicas' format, in which the journal lists contributions instead of storing them. */
const besideJournal = (event: CoordinatorEvent): CoordinatorEvent =>
  event.type === 'contribution-accepted'
    ? { type: 'contributions-listed', key: event.key, headers: [contributionMessage.decode(event.bytes).header] }
    : event;

/** Signs the next roster, renewing the certificates that were requested. */
function nextRoster({ authority, coordinator }: LocalFleet, nowMs: number) {
  const { view, enrolments } = coordinator.state;
  const { roster, documents, signedCertificates } = view;
  let serial = Math.max(...[...view.certificates.values()].map((each) => each.serial));
  const certificates = [...view.certificates.values()].map((held) => {
    if (!enrolments.has(held.id)) return signedCertificates.get(held.id) as Signed;
    const { id, roles, organisation, public_key: publicKey, not_before_ms: notBeforeMs } = held;
    serial += 1;
    const terms = { id, roles, organisation, publicKey, serial, notBeforeMs, notAfterMs: held.not_after_ms };
    return issueCertificate(authority, terms);
  });
  const terms = { version: roster.version + 1, issuedAtMs: nowMs, notAfterMs: roster.not_after_ms, certificates };
  return { policy: documents.policy, roster: signRoster(authority, terms) };
}

/** Returns the count and total size of the entries that startup replays, by type. */
export async function countEntries(log: JournalLog): Promise<Map<string, { count: number; bytes: number }>> {
  return log.everything(async (entries) => {
    const found = new Map<string, { count: number; bytes: number }>();
    for await (const { type, body } of entries) {
      const { count, bytes } = found.get(type) ?? { count: 0, bytes: 0 };
      found.set(type, { count: count + 1, bytes: bytes + body.length });
    }
    return found;
  });
}
