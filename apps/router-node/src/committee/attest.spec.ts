/** Tests a member that is repeatedly asked to attest a round. */
import { randomBytes } from 'node:crypto';
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type MemberIndex, type Signed, type Transcript } from '@secagg/schema';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { Downloads } from './downloads';
import { type Member } from './member';
import { type OpenedRounds } from './opened-rounds';
import { RoundWork } from './round-work';

const nowMs = Date.UTC(2026, 0, 1);
const fleet = new LocalFleet({
  routers: 4,
  committee: { size: 4, threshold: 2 },
  random: (length) => new Uint8Array(randomBytes(length)),
  nowMs,
  cluster: { unsafe_no_noise: true },
  limits: { unsafeNoNoise: true },
});
fleet.startEpoch(nowMs);
const { coordinator, members, routers } = fleet;
const { key, config } = fleet.announce(
  {
    keys: ['m:a'],
    fields: defaultFields(),
    maxRequestsPerRouter: 10,
    minParticipantsPerGroup: 2,
    maxParticipants: 4,
    privacy: { unit: 'request', rho: 'unsafe-none', assumedColluders: 0, deltaInverse: 1e6 },
    sendDelayMs: 0,
    durationMs: 1000,
  },
  nowMs,
);
const { verified: round } = roundOf(coordinator.state, key);
for (const router of routers)
  router.send(coordinator, key, router.contribution(coordinator, key, new Float64Array(round.dimension), nowMs));
for (let second = 1; second < 12 && roundOf(coordinator.state, key).phase !== 'published'; second++) {
  coordinator.tick(nowMs + 1000 * second);
  for (const member of members) member.work(coordinator, nowMs + 1000 * second);
}

const item: Extract<WorkItem, { kind: 'attest' }> = {
  kind: 'attest',
  cluster: config.cluster,
  round: config.round,
  announcement: round.announcement,
};

/**
 * Handles the item three times. Returns the number of transcript fetches, the sent outcomes and the error codes.
 * @param records the transcripts to serve in order. The last one repeats.
 */
async function askThrice(...records: Transcript[]) {
  let read = 0;
  const sent: Signed[] = [];
  const node = {
    store: { journal: { state: members[0].state } },
    log: { info: () => undefined },
    contact: { ask: <T>(_what: string, call: () => Promise<T>) => call() },
    client: {
      transcript: () => {
        read += 1;
        return Promise.resolve(records[Math.min(read, records.length) - 1]);
      },
      sendOutcome: (_cluster: string, _round: number, outcome: Signed) => Promise.resolve(void sent.push(outcome)),
    },
  };
  const index = round.epoch.body.members.findIndex(({ id }) => id === members[0].identity.id) as MemberIndex;
  const rounds = {
    identify: () => ({ round, index }),
    downloads: new Downloads(),
    allowForTranscript: () => undefined,
  };
  const work = new RoundWork(node as unknown as Member, rounds as unknown as OpenedRounds);
  const refused: unknown[] = [];
  for (let i = 0; i < 3; i++)
    await work.handle(item, [], new AbortController().signal).catch((error: { code: string }) => {
      refused.push(error.code);
    });
  return { read, sent, refused };
}

it('fetches a transcript once and resends the same attestation', async () => {
  const { read, sent, refused } = await askThrice(coordinator.transcript(key));
  expect({ read, refused }).toEqual({ read: 1, refused: [] });
  expect(sent).toEqual([sent[0], sent[0], sent[0]]);
  coordinator.takeOutcome(key, sent[0]);
});

const damaged = (record: Transcript): Transcript => ({
  ...record,
  sums: record.sums.map(({ group, words }) => ({ group, words: words.map((byte) => byte ^ 1) })),
});

it('immediately refetches a transcript that was corrupted in transit', async () => {
  const record = coordinator.transcript(key);
  const { read, sent, refused } = await askThrice(damaged(record), record);
  expect({ read, refused }).toEqual({ read: 2, refused: ['recovery_failed'] });
  expect(sent).toHaveLength(2);
});

it('does not attest an invalid transcript, and delays the third fetch', async () => {
  expect(await askThrice(damaged(coordinator.transcript(key)))).toEqual({
    read: 2,
    sent: [],
    refused: ['recovery_failed', 'recovery_failed', 'recovery_failed'],
  });
});
