import { LocalFleet, runCommittee } from '@secagg/protocol';
import { type Bytes, defaultFields } from '@secagg/schema';
import { random } from '@secagg/test-support/random';
import { type RuntimeState } from '../runtime-state';
import { type FinishedRound } from '../store/round-store';
import { RoundFinisher } from './round-driver';

it('shares one transcript read, without caching misses or failures', async () => {
  const reads: string[] = [];
  const found = new Map<string, Bytes>([
    ['a', new Uint8Array([1])],
    ['b', new Uint8Array([2])],
  ]);
  let broken = false;
  const store = {
    read: async (key: string) => {
      reads.push(key);
      if (broken) throw new Error('the disk fails');
      return found.get(key);
    },
  };
  const runtime = { journal: { state: { rounds: new Map() } }, store: { transcripts: store } } as unknown as RuntimeState;
  const shared = new RoundFinisher(
    runtime,
    async () => undefined,
    (error) => {
      throw error;
    },
  );
  const [first, second] = await Promise.all([shared.transcript('a'), shared.transcript('a')]);
  expect(first).toBe(found.get('a'));
  expect(second).toBe(first);
  expect(await shared.transcript('b')).toBe(found.get('b'));
  expect(await shared.transcript('none')).toBeUndefined();
  expect(await shared.transcript('none')).toBeUndefined();
  broken = true;
  await expect(shared.transcript('a')).rejects.toThrow('the disk fails');
  broken = false;
  expect(await shared.transcript('a')).toBe(first);
  expect(reads).toEqual(['a', 'b', 'none', 'none', 'a', 'a']);
});

/** Publishes a round in memory, and returns a finisher whose store has not recorded that round yet. */
function createPublishedRound() {
  const nowMs = Date.now();
  const fleet = new LocalFleet({ routers: 2, committee: { size: 1, threshold: 1 }, random, nowMs });
  const { coordinator } = fleet;
  fleet.startEpoch(nowMs);
  const plan = { keys: ['m:t'], fields: defaultFields(), maxRequestsPerRouter: 1, sendDelayMs: 0, durationMs: 1000 };
  const sizes = { minParticipantsPerGroup: 2, maxParticipants: 2, groups: 1 };
  const { key } = fleet.announce({ ...plan, ...sizes, privacy: { unit: 'request', rho: 1, deltaInverse: 1e6 } }, nowMs);
  for (const router of fleet.routers)
    router.send(coordinator, key, router.contribution(coordinator, key, new Float64Array(plan.fields.length), nowMs));
  runCommittee(coordinator, fleet.members, nowMs);
  let record: FinishedRound | undefined;
  const store = {
    contributions: () => [...coordinator.contributions(key)].map(([router, bytes]) => ({ router, bytes })),
    finishedRound: async () => record,
    finishRound: async (finished: FinishedRound) => void (record = finished),
    transcript: () => Promise.reject(new Error('the transcript was read from the store')),
  };
  const journal = { state: coordinator.state, reading: () => async () => undefined };
  const runtime = { journal, store, now: Date.now } as unknown as RuntimeState;
  return { key, expected: coordinator.publish(key), finisher: new RoundFinisher(runtime, jest.fn(), jest.fn()) };
}

describe('a transcript that this process has written', () => {
  it('is served without reading it back', async () => {
    const { key, expected, finisher } = createPublishedRound();
    await finisher.finishRound(key);
    expect(await finisher.transcript(key)).toEqual(expected);
  });

  it('is also served to a request that waited for the write', async () => {
    const { key, expected, finisher } = createPublishedRound();
    const [transcript] = await Promise.all([finisher.transcript(key), finisher.finishRound(key)]);
    expect(transcript).toEqual(expected);
  });
});
