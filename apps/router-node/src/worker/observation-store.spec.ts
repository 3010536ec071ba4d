import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { type StoreEvent } from '@secagg/node-feature/worker';
import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type OpenRound, type RewardObservation } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { contributionMessage, headerMessage } from '@secagg/schema/internal/messages/round';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { useTestFolder } from '../../test/support/test-directory';
import { type ObservationSettings, type ObservationStoreOptions } from './messages';
import { type ObservationStore, openObservationStore } from './observation-store';

const random = (length: number): Uint8Array => new Uint8Array(randomBytes(length));
const folder = useTestFolder();
const nowMs = Date.UTC(2026, 0, 1);
const layout = createSignedLayout({ pairs: { models: ['m'], tasks: ['t'], maxRequests: 100, proofs: false } });
const fleet = new LocalFleet({
  routers: 3,
  policy: { protocol_versions: [1, 3, 4] },
  cluster: { layout, privacy_units: ['request'] },
  committee: { size: 1, threshold: 1 },
  random,
  nowMs,
});
fleet.startEpoch(nowMs);
const identity = fleet.routers[0].identity;

const plan: Omit<RoundPlan, 'cluster' | 'round'> = {
  keys: [],
  fields: [],
  maxRequestsPerRouter: 100,
  minParticipantsPerGroup: 2,
  maxParticipants: 3,
  privacy: { unit: 'request', rho: 0.01, assumedColluders: 1, deltaInverse: 1_000_000 },
  sendDelayMs: 0,
  durationMs: 1000,
};
function announce(): { open: OpenRound; key: string } {
  const { key } = fleet.announce(plan, nowMs);
  const { verified: round } = fleet.coordinator.state.rounds.get(key) as RoundState;
  fleet.coordinator.state.rounds.delete(key);
  return { key, open: { announcement: round.announcement, epoch_certificate: round.epoch.certificate } };
}
const rounds = [announce(), announce()];

/** Receives the store's events as a feature. */
const onEvent = jest.fn<void, [StoreEvent]>();
let service: ObservationStore;
const open = async (change: Partial<ObservationSettings> = {}, isSealed = true): Promise<void> => {
  const options: ObservationStoreOptions = {
    config: {
      compareMaxUsd: 100,
      shareDailyComparisons: 50,
      shareMaxPriceUsd: 0.5,
      dataDir: folder(),
      groupAccess: false,
      cluster: 'ab' as never,
      maxRememberedRequests: 1000,
      maxRequestsPerRound: 5,
      maxObservations: 1000,
      observationRetentionHours: 1_000_000,
      countRateLimits: true,
      defaultTask: 'general',
      foundTasks: [],
      taskAttribute: 'task',
      requestWindowHours: 1,
      priorAgeLimitHours: 168,
      priorHalfLifeHours: 72,
      ...change,
    },
    identity,
    storeKey: isSealed ? new Uint8Array(32).fill(3) : undefined,
    aliases: NO_ALIASES,
  };
  service = await openObservationStore(options, () => ({ observer: { apply: onEvent } }));
  await service.setSignedPairs(layout.pairs);
};
beforeEach(() => {
  onEvent.mockReset();
  return open();
});
afterEach(() => service.close());

const batch = (count: number, model = 'm') => ({
  contentType: 'application/json',
  bounds: DEFAULT_BOUNDS,
  body: new Uint8Array(
    Buffer.from(
      JSON.stringify(
        Array.from({ length: count }, (): RewardObservation => ({ model, task: 't', success: true, latency_s: 1 })),
      ),
    ),
  ),
});
const prepare = (round = rounds[0], seenAtMs = 7) =>
  service.prepare({ open: round.open, secretKey: identity.secretKey, seenAtMs });
const held = async () => {
  const { waiting, taken } = await service.status();
  return { waiting, taken };
};

describe('the observation store', () => {
  it("claims a round's data and builds a timestamped contribution", async () => {
    await service.accept(batch(8));
    const { bytes } = await prepare();
    const header = headerMessage.decode(contributionMessage.decode(bytes).header.body);
    expect(header).toMatchObject({ router: identity.id, timestamp_ms: 7 });
    expect(await held()).toEqual({ waiting: 0, taken: 8 });
    expect((await service.status()).claims).toEqual([{ roundKey: rounds[0].key, observations: 5 }]);
  });

  it('claims data for a round only once', async () => {
    await service.accept(batch(8));
    await prepare();
    await expect(prepare()).rejects.toMatchObject({ code: 'stale_round' });
    expect(await held()).toEqual({ waiting: 0, taken: 8 });
  });

  it('deletes published data and requeues unused data', async () => {
    await service.accept(batch(8));
    await prepare();
    await service.accept(batch(3));
    await prepare(rounds[1]);
    await service.settleClaim({ roundKey: rounds[0].key, outcome: 'published' });
    expect(await held()).toEqual({ waiting: 0, taken: 3 });
    await service.settleClaim({ roundKey: rounds[1].key, outcome: 'unused' });
    expect(await held()).toEqual({ waiting: 3, taken: 0 });
    // Settling is idempotent.
    await service.settleClaim({ roundKey: rounds[1].key, outcome: 'unused' });
    await service.settleClaim({ roundKey: roundKey('ab', 99), outcome: 'published' });
    expect(await held()).toEqual({ waiting: 3, taken: 0 });
  });

  it('cancels only the claims of unanswered rounds after a restart', async () => {
    await service.accept(batch(8));
    await prepare();
    await service.accept(batch(3));
    await prepare(rounds[1]);
    await service.close();
    await open();
    await service.cancelClaimsExcept([rounds[1].key]);
    expect(await held()).toEqual({ waiting: 8, taken: 3 });
  });

  it('prepares a round before any other queued job', async () => {
    await service.accept(batch(5));
    const order: string[] = [];
    const note = (what: string) => () => order.push(what);
    await Promise.all([
      ...Array.from({ length: 5 }, () => service.accept(batch(1)).then(note('batch'))),
      service.status().then(note('status')),
      prepare().then(note('round')),
    ]);
    expect(order[0]).toBe('round');
  });

  it('prepares a round before continuing with a streamed body', async () => {
    await service.accept(batch(5));
    const order: string[] = [];
    const start = { source: 'scores', format: 'json', bounds: DEFAULT_BOUNDS } as const;
    const scores = JSON.stringify(
      Array.from({ length: 900 }, (_, i) => ({ id: `${'x'.repeat(200)}${i}`, quality: 1 })),
    );
    const reading = service.ingest({ id: 1, start, pieces: [new Uint8Array(Buffer.from(scores))] });
    await Promise.all([reading.then(() => order.push('body')), prepare().then(() => order.push('round'))]);
    expect(order).toEqual(['round', 'body']);
    const last = { pieces: [], end: 'whole' } as const;
    expect((await service.ingest({ id: 1, ...last })).result?.answer.accepted).toBe(900);
    await expect(service.ingest({ id: 1, ...last })).rejects.toThrow('no open batch');
  });

  it('reports waiting observations against the announced or planned catalogue', async () => {
    await service.setSignedPairs(undefined);
    await service.accept(batch(3));
    await service.accept(batch(2, 'other'));
    const report = async (aliases?: object) =>
      JSON.parse(
        Buffer.from(
          await service.names(aliases && { aliases: new Uint8Array(Buffer.from(JSON.stringify(aliases))) }),
        ).toString(),
      ) as object;
    expect((await service.status()).names).toEqual({ catalogue: null, listed: 0, unlisted: 5 });
    await service.plan(['other:t']);
    expect((await service.status()).names).toEqual({ catalogue: 'planned', listed: 2, unlisted: 3 });
    expect(await report()).toMatchObject({ catalogue: 'planned', listed: 2, unlisted: 3 });
    await prepare();
    expect((await service.status()).names).toEqual({ catalogue: 'announced', listed: 0, unlisted: 2 });
    expect(await report({ models: { other: 'm' } })).toMatchObject({
      catalogue: 'announced',
      listed: 2,
      unlisted: 0,
      keys: [{ key: 'other:t', counts_as: 'm:t', verdict: 'listed' }],
    });
    await expect(report({ models: { a: 1 } })).rejects.toMatchObject({
      code: 'invalid',
      details: { path: 'models.a' },
    });
  });

  it('deletes expired observations only on request', async () => {
    await service.accept(batch(2));
    await service.close();
    await open({ observationRetentionHours: 0 });
    expect(await held()).toEqual({ waiting: 2, taken: 0 });
    await service.deleteExpired();
    expect(await held()).toEqual({ waiting: 0, taken: 0 });
    expect((await service.status()).expired).toBe(2);
  });

  it('forgets the catalogue after moving to another cluster', async () => {
    await prepare();
    const readSource = async (cluster: string) => {
      await service.close();
      await open({ cluster: cluster as never });
      await service.setSignedPairs(undefined);
      return (await service.status()).names.catalogue;
    };
    expect([await readSource('ab'), await readSource('cd'), await readSource('ab')]).toEqual(['announced', null, null]);
  });

  it('rejects a malformed batch and continues', async () => {
    await expect(service.accept({ ...batch(1), body: new Uint8Array([0x7b]) })).rejects.toMatchObject({
      code: 'malformed',
    });
    expect((await service.accept(batch(1))).answer.accepted).toBe(1);
  });

  it('deletes everything when cleared', async () => {
    await service.accept(batch(8));
    await prepare();
    await service.clear();
    expect(await service.status()).toMatchObject({ waiting: 0, taken: 0, claims: [] });
  });
});

describe('when a feature throws after a commit', () => {
  beforeEach(() => {
    onEvent.mockClear();
    onEvent.mockImplementation(({ kind }) => {
      if (kind === 'committed') throw new Error('a bug in the feature');
    });
  });

  it('sends every reply of the commit, and reports no rollback', async () => {
    const malformed = { ...batch(1), body: new Uint8Array([0x7b]) };
    const replies = await Promise.allSettled([batch(2), malformed, batch(3)].map((raw) => service.accept(raw)));
    expect(replies).toMatchObject([
      { value: { answer: { accepted: 2 } } },
      { reason: { code: 'malformed' } },
      { value: { answer: { accepted: 3 } } },
    ]);
    expect(onEvent.mock.calls.map(([{ kind }]) => kind)).toEqual(['added', 'added', 'committed']);
    expect(await held()).toEqual({ waiting: 5, taken: 0 });
  });

  it('names the feature, so that the main thread logs the failure', async () => {
    expect((await service.accept(batch(1))).failures).toEqual(['observer']);
  });
});

describe('when a feature throws after a rollback', () => {
  it('rejects the failed batch, and commits the next one', async () => {
    onEvent.mockImplementation(({ kind }) => {
      throw new Error(`a bug in ${kind}`);
    });
    await expect(service.accept(batch(2))).rejects.toThrow('a bug in added');
    onEvent.mockReset();
    await service.accept(batch(3));
    expect(await held()).toEqual({ waiting: 3, taken: 0 });
  });
});

describe('without a store key', () => {
  const isOnDisk = (text: string) =>
    readdirSync(folder()).some((name) => readFileSync(join(folder(), name), 'latin1').includes(text));

  beforeEach(async () => {
    await service.close();
    truncateSync(join(folder(), 'observations.db'));
    await open({ maxObservations: 5000, observationRetentionHours: 1 }, false);
    for (let batches = 0; batches < 8; batches++) {
      const rows = Array.from({ length: 1000 }, (_, i) => ({
        model: 'm',
        task: 't',
        success: true,
        latency_s: i,
        tokens: 700_001,
      }));
      await service.accept({ ...batch(0), body: new TextEncoder().encode(JSON.stringify(rows)) });
    }
    expect(isOnDisk('700001')).toBe(true);
  });

  it('leaves no published observation in the database or its log', async () => {
    await prepare();
    await service.settleClaim({ roundKey: rounds[0].key, outcome: 'published' });
    expect(isOnDisk('700001')).toBe(false);
  });

  it('leaves no expired observation in the database or its log', async () => {
    await service.deleteExpired(Date.now() + 2 * HOUR_MS);
    expect(isOnDisk('700001')).toBe(false);
  });
});

describe('when a round could take more requests than the store holds', () => {
  it.each([100, 101])('takes the same number from %i reports, regardless of eviction', async (reports) => {
    await service.close();
    await open({ maxObservations: 100, maxRequestsPerRound: 100 });
    await service.accept(batch(reports));
    expect((await service.status()).sampling).toMatchObject({ reported: reports, sampled: 95 });
    expect((await prepare()).observations).toBe(95);
  });

  it('does not favour the reports that follow an aborted round', async () => {
    await service.close();
    await open({ maxObservations: 10, maxRequestsPerRound: 100 });
    await service.accept(batch(1000));
    await prepare();
    await service.accept(batch(10));
    await service.settleClaim({ roundKey: rounds[0].key, outcome: 'unused' });
    expect((await prepare(rounds[1])).observations).toBe(10);
  });
});

// These tests cover each reset of the sample. If one is missing, the store discards reports as if it were still full.
describe('a store that was full', () => {
  const CAPACITY = 10;
  /** Afterwards, the store admits only about one report in a hundred until its sample is reset. */
  const overfill = (): Promise<unknown> => service.accept(batch(100 * CAPACITY));

  beforeEach(async () => {
    await service.close();
    await open({ maxObservations: CAPACITY, maxRequestsPerRound: CAPACITY, observationRetentionHours: 1 });
  });

  it('admits every report after it is cleared', async () => {
    await overfill();
    await service.clear();
    await service.accept(batch(CAPACITY));
    expect(await held()).toEqual({ waiting: CAPACITY, taken: 0 });
  });

  it('admits every report after its rows expire', async () => {
    await overfill();
    await service.deleteExpired(Date.now() + 2 * HOUR_MS);
    await service.accept(batch(CAPACITY));
    expect(await held()).toEqual({ waiting: CAPACITY, taken: 0 });
  });

  it('admits every report after its rows are rolled back', async () => {
    onEvent.mockImplementation((event) => {
      if (event.kind === 'added' && event.requests.length === 1) throw new Error('disk I/O error');
    });
    // Both batches share a commit, which fails after the first one has filled the store.
    const results = await Promise.allSettled([overfill(), service.accept(batch(1))]);
    expect(results.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
    await service.accept(batch(CAPACITY));
    expect(await held()).toEqual({ waiting: CAPACITY, taken: 0 });
  });

  it('admits every report that was queued while a round claimed its rows', async () => {
    await overfill();
    // The batch is queued first, so only the priorities of the jobs let the round and its reset precede the commit.
    await Promise.all([service.accept(batch(CAPACITY)), prepare()]);
    expect(await held()).toEqual({ waiting: CAPACITY, taken: CAPACITY });
  });
});

describe('an eviction that spans two commits', () => {
  it('continues after an expiry that deletes nothing', async () => {
    await service.close();
    // This store evicts a third of its rows, which is more than the 2,000 of one commit.
    await open({ maxObservations: 6600 });
    await service.accept(batch(6600));
    await service.accept(batch(1));
    expect(await held()).toEqual({ waiting: 4600, taken: 0 });
    await service.deleteExpired();
    await service.accept(batch(0));
    expect(await held()).toEqual({ waiting: 4400, taken: 0 });
  });
});
