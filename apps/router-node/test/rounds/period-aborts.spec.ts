/** Checks that an aborted round changes neither how later requests count nor the count of expired ones. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { createPayload } from '@secagg/test-support/mock-gateway';
import { RankingIds } from '../../src/store/observations/sample/ranking-ids';
import { type ObservationSettings } from '../../src/worker/messages';
import { ORDINARY, SharingStore } from '../support/sharing-store';

const PERIOD_MS = 60_000;
const CLUSTER = 'ab'.repeat(8);
const WRITING = 'usual:writing';
let directory: string;
let store: SharingStore;

async function openStore(settings: Partial<ObservationSettings> = {}): Promise<void> {
  directory = mkdtempSync(join(tmpdir(), 'period-review-'));
  store = SharingStore.withPairs(directory, { tasks: ['writing'], periodMs: PERIOD_MS });
  await store.open({ cluster: CLUSTER as never, signalPeriodsDisjoint: true, ...settings });
}

afterEach(async () => {
  await store.service.close();
  rmSync(directory, { recursive: true });
});

function report(changes: object[]): Promise<unknown> {
  const rows = changes.map((change) => ({ model: 'usual', task: 'general', success: true, latency_s: 1, ...change }));
  const body = Buffer.from(JSON.stringify(rows));
  return store.service.accept({ contentType: 'application/json', body, bounds: DEFAULT_BOUNDS });
}

function endPeriod(startMs: number, release?: 'unused') {
  store.nowMs += PERIOD_MS;
  return store.runRound({ startMs, minParticipantsPerGroup: 3 }, release);
}

describe.each([
  ['with an honest coordinator', false],
  ['with a malicious coordinator', true],
])('%s', (_name, isAttack) => {
  it('durably counts rows that expire before an abort arrives', async () => {
    await openStore();
    await report([{}, {}, {}]);
    const release = jest.spyOn(store.service, 'settleClaim');
    if (isAttack) release.mockResolvedValueOnce(undefined);
    await endPeriod(store.nowMs, 'unused');
    store.nowMs += 169 * 3_600_000;
    await store.service.deleteExpired();
    await store.service.settleClaim(release.mock.calls[0][0]);
    expect(await store.service.status()).toMatchObject({ waiting: 0, expiry: { counts: { retention: 3 } } });
  });
});

it('detects a signed task after an aborted round', async () => {
  await openStore({ foundTasks: ['writing'] });
  await endPeriod(store.nowMs, 'unused');
  const messages = [{ role: 'user', content: 'Write a short poem about the sea in autumn.' }];
  await store.report({ ...createPayload(1), request_tags: [], messages });
  expect((await endPeriod(store.nowMs))[WRITING]?.samples).toBe(1);
});

it('counts a trial request that an aborted round interrupted, once', async () => {
  await openStore();
  const id = new RankingIds(store.identity.secretKey).create('usual', 0.01, store.nowMs);
  await endPeriod(store.nowMs, 'unused');
  await report([{ ranking_id: id }, { ranking_id: id }, { ranking_id: 'private' }]);
  await store.restart();
  expect(await store.service.status()).toMatchObject({ waiting: 0, expiry: { counts: { late: 1 }, lastAtMs: null } });
});

it('counts the requests outside the sample once, despite an abort', async () => {
  await openStore({ maxObservations: 10, maxRequestsPerRound: 4 });
  const startMs = store.nowMs;
  await report(Array<object>(30).fill({}));
  await endPeriod(startMs, 'unused');
  expect((await endPeriod(startMs))[ORDINARY].samples).toBe(4);
  expect(await store.service.status()).toMatchObject({
    expired: 0,
    expiry: { counts: { unsampled: 26 }, lastAtMs: null },
  });
});

describe('with requestsPerRequester, after a stall', () => {
  beforeEach(async () => {
    await openStore({ requestsPerRequester: 5 });
    await report(Array<object>(500).fill({ requester: 'busy' }));
    store.nowMs += PERIOD_MS;
    await report(Array<object>(5).fill({ requester: 'busy' }));
  });

  it('lets no older request displace those of the period', async () => {
    expect((await endPeriod(store.nowMs))[ORDINARY]?.samples).toBe(5);
  });

  it('applies the limit to the whole of a long period', async () => {
    expect((await endPeriod(store.nowMs - PERIOD_MS))[ORDINARY].samples).toBe(5);
  });
});

describe('when claimed rows exceed the retention time', () => {
  it.each([
    ['published', { retention: 0, unsampled: 2, abandoned: 0 }],
    ['abandoned', { retention: 0, unsampled: 2, abandoned: 4 }],
    ['unused', { retention: 6, unsampled: 0, abandoned: 0 }],
  ] as const)('counts each request once if the claim is %s', async (outcome, counts) => {
    await openStore({ maxRequestsPerRound: 4 });
    await report(Array<object>(6).fill({}));
    const release = jest.spyOn(store.service, 'settleClaim').mockResolvedValueOnce(undefined);
    await endPeriod(store.nowMs);
    store.nowMs += 169 * 3_600_000;
    await store.service.deleteExpired();
    await store.restart();
    await store.service.settleClaim({ ...release.mock.calls[0][0], outcome });
    expect((await store.service.status()).expiry.counts).toMatchObject(counts);
  });
});
