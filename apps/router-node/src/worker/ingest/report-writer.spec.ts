import { idsOfLitellm, idsOfPlain, idsOfSpan, type IncomingRow, scoredRequest } from '@secagg/gateway-formats/rows';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { Jobs } from '@secagg/host/threads/jobs';
import { type RewardObservation, SecaggError } from '@secagg/schema';
import { claim } from '../../../test/support/stored-observations';
import { useTestFolder } from '../../../test/support/test-directory';
import { type ObservationTables, openObservationTables } from '../../store/observations/observation-tables';
import { AtomicBatches } from './atomic-batch';
import { type RawBatch } from '../messages';
import { ReportWriter } from './report-writer';

const directory = useTestFolder();
let store: ObservationTables;
let nowMs = 0;
function openStore(maxObservations = 100): void {
  store = openObservationTables({ dataDir: directory(), hash: (requester) => `hash of ${requester}`, maxObservations });
}
beforeEach(() => {
  nowMs = 1_800_000_000_000;
  openStore();
});
afterEach(() => store.close());

const rows = (count: number, model = 'm'): RewardObservation[] =>
  Array.from({ length: count }, () => ({ model, task: 't', success: true, latency_s: 1 }));
const batch = (observations: readonly unknown[], idempotencyKey?: string, atomic = false): RawBatch => ({
  contentType: 'application/json',
  body: new Uint8Array(Buffer.from(JSON.stringify(observations))),
  atomic,
  bounds: DEFAULT_BOUNDS,
  ...(idempotencyKey === undefined ? {} : { idempotencyKey }),
});
function createWriter(limits: { maxObservations?: number } = {}): ReportWriter {
  if (limits.maxObservations !== undefined) {
    store.close();
    openStore(limits.maxObservations);
  }
  return new ReportWriter(store, new Jobs(), () => nowMs);
}
const enqueue = (subject: ReportWriter, raw: RawBatch) => new AtomicBatches(store, subject, () => nowMs).accept(raw);
const accept = async (subject: ReportWriter, ...args: Parameters<typeof batch>) =>
  (await enqueue(subject, batch(...args))).answer;
const acceptRows = (subject: ReportWriter, ...given: IncomingRow[]) => subject.acceptRows(given);
const take = (ids: readonly number[], roundKey: string) => claim(store, roundKey, ['m:t'], Math.max(...ids));
const kept = (accepted: number) => ({
  accepted,
  skipped: {},
  rejected: [],
});

describe('the group commit', () => {
  it('accepts concurrent batches independently', async () => {
    const subject = createWriter();
    const durably = jest.spyOn(store, 'durably');
    const all = [4, 7, 6, 1].map((count, i) => enqueue(subject, batch(rows(count), `${i}`)));
    const results = Promise.allSettled(all);
    expect(
      (await results).map((result) =>
        result.status === 'fulfilled' ? result.value.answer.accepted : (result.reason as { code: string }).code,
      ),
    ).toEqual([4, 7, 6, 1]);
    expect(durably).toHaveBeenCalledTimes(1);
    expect(store.observations.counts().waiting).toBe(18);
  });

  it('rejects pending batches if a transaction cannot begin', async () => {
    const durably = () => {
      throw new Error('disk full');
    };
    const full = Object.create(store, { durably: { value: durably } }) as ObservationTables;
    const subject = new ReportWriter(full, new Jobs(), () => nowMs);
    await expect(accept(subject, rows(1))).rejects.toThrow('disk full');
    // The failure must not prevent the next commit from being scheduled.
    await expect(accept(subject, rows(1))).rejects.toThrow('disk full');
  });

  it('limits each commit to a few megabytes', async () => {
    const subject = createWriter({ maxObservations: 1_000_000 });
    const padding = ' '.repeat(1_500_000);
    const large = () => ({
      contentType: 'application/json',
      body: new Uint8Array(Buffer.from(JSON.stringify(rows(1)) + padding)),
      bounds: DEFAULT_BOUNDS,
    });
    const durably = jest.spyOn(store, 'durably');
    const all = [large(), large(), large()].map((one) => enqueue(subject, one));
    expect((await Promise.all(all)).map(({ answer }) => answer)).toEqual([kept(1), kept(1), kept(1)]);
    expect(durably).toHaveBeenCalledTimes(2);
  });

  it('counts a batch once per idempotency key', async () => {
    const subject = createWriter();
    const both = [enqueue(subject, batch(rows(3), 'k')), enqueue(subject, batch(rows(3), 'k'))];
    expect((await Promise.all(both)).map(({ answer }) => answer)).toEqual([kept(3), kept(3)]);
    take([1, 2, 3], 'c/1');
    store.claims.settleNextChunk('c/1', 'published');
    expect(await accept(subject, rows(3), 'k')).toEqual(kept(3));
    expect(store.observations.counts()).toEqual({ waiting: 0, taken: 0 });
    for (const other of [rows(3, 'other'), rows(2)])
      await expect(accept(subject, other, 'k')).rejects.toMatchObject({ code: 'duplicate' });
  });

  describe('when a damaged row interrupts a batch', () => {
    const damage = (): void => {
      jest.spyOn(store.account, 'recordArrival').mockImplementationOnce(() => {
        throw new SecaggError('cannot_open', 'cannot decrypt');
      });
    };

    it('stores nothing of it, so that a retry counts once', async () => {
      const subject = createWriter();
      damage();
      await expect(accept(subject, rows(3), 'k')).rejects.toMatchObject({ code: 'cannot_open' });
      expect(await accept(subject, rows(3), 'k')).toEqual(kept(3));
      expect(store.observations.counts().waiting).toBe(3);
    });

    it('accepts the other batches of the group once', async () => {
      const subject = createWriter();
      jest.spyOn(store.account, 'recordArrival').mockImplementationOnce(() => undefined);
      damage();
      const results = await Promise.allSettled([1, 2, 4].map((count) => accept(subject, rows(count))));
      expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled']);
      expect(store.observations.counts().waiting).toBe(5);
    });
  });

  it('rejects an invalid batch without a rollback', async () => {
    const subject = createWriter();
    const notifyOutcome = jest.spyOn(store.features, 'notifyOutcome');
    await expect(accept(subject, [{}], undefined, true)).rejects.toMatchObject({ code: 'invalid' });
    expect(notifyOutcome.mock.calls).toEqual([['committed']]);
  });

  it('announces a rollback to the features', async () => {
    const subject = createWriter();
    const notifyOutcome = jest.spyOn(store.features, 'notifyOutcome');
    jest.spyOn(store.trial, 'save').mockImplementationOnce(() => {
      throw new Error('disk I/O error');
    });
    await expect(accept(subject, rows(1))).rejects.toThrow('disk I/O error');
    expect(notifyOutcome.mock.calls).toEqual([['rolledBack']]);
  });

  it('deletes expired rows, including those of an unsettled round', async () => {
    const subject = createWriter();
    await accept(subject, rows(2));
    take([1], 'c/1');
    nowMs += 1000;
    await accept(subject, rows(1));
    expect(store.observations.deleteChunkOlderThan(nowMs)).toBe(true);
    expect(store.observations.counts()).toEqual({ waiting: 1, taken: 0 });
    expect([...store.observations.waiting.ready(['m:t'])].map(({ id }) => id)).toEqual([3]);
  });
});

describe('while the policy signs no pairs', () => {
  it('limits the observations of all names to the capacity', async () => {
    const subject = createWriter({ maxObservations: 10 });
    store.catalogue.learn(['m:t']);
    for (const model of ['other', 'm', 'third']) expect(await accept(subject, rows(20, model))).toEqual(kept(20));
    expect([store.observations.counts().waiting, store.discards.omitted]).toEqual([10, 50]);
  });
});

describe('a batch of rows', () => {
  const bad = { ...rows(1)[0], latency_s: -1 };

  it('stores the valid rows and rejects the invalid ones', async () => {
    const subject = createWriter();
    const rejected = [{ index: 1, code: 'invalid', message: expect.any(String), path: 'latency_s' }];
    expect(await accept(subject, [...rows(1), bad, ...rows(1)])).toEqual({ accepted: 2, skipped: {}, rejected });
    for (let i = 0; i < 2; i++)
      expect(await accept(subject, [...rows(1), bad], 'k')).toEqual({ accepted: 1, skipped: {}, rejected });
    expect(store.observations.counts().waiting).toBe(3);
  });

  it('stores nothing if it is atomic and a row is invalid', async () => {
    const subject = createWriter({ maxObservations: 3 });
    await expect(accept(subject, [...rows(1), bad], undefined, true)).rejects.toMatchObject({
      code: 'invalid',
      details: { index: 1, path: 'latency_s' },
    });
    expect(store.observations.counts().waiting).toBe(0);
  });

  it('reports clipped and dropped values', async () => {
    const { clipped, dropped } = await accept(createWriter(), [{ ...rows(1)[0], latency_s: 1500, cost_usd: 1 }]);
    expect([clipped, dropped]).toEqual([{ latency_s: { 'm:t': 1 } }, { cost_usd: { 'm:t': 1 } }]);
  });
});

describe('requests with an id', () => {
  const [observation] = rows(1);
  const times = { start: 1_800_000_000, end: 1_800_000_001 };
  const later = (seconds: number) => ({ start: times.start + seconds, end: times.end + seconds });
  const payload = (id: string, when = times) => idsOfLitellm(id, when);
  const span = (id: string, more: { parent?: string; response?: string } = {}, when = times) =>
    idsOfSpan({ trace: 't', span: id, ...more }, when);
  const named = (ids = payload('a'), change: Partial<RewardObservation> = {}): IncomingRow => ({
    kind: 'observation',
    observation: { ...observation, ...change },
    ids,
  });
  const score = (request: readonly string[], quality = 0.5): IncomingRow => ({ kind: 'score', request, quality });
  const qualities = () =>
    [...store.observations.read([...store.observations.waiting.ready(['m:t'])].map(({ id }) => id))].map(
      ({ quality }) => quality,
    );

  it('count once across batches, rounds and restarts', async () => {
    const subject = createWriter();
    expect(await acceptRows(subject, named(), named(), named(payload('b')))).toEqual([
      'accepted',
      'duplicate',
      'accepted',
    ]);
    take([1], 'c/1');
    store.claims.settleNextChunk('c/1', 'published');
    expect(await acceptRows(createWriter(), named())).toEqual(['duplicate']);
    // The same id from another source is a different request.
    expect(await acceptRows(subject, named(idsOfPlain('a')))).toEqual(['accepted']);
    expect(store.observations.counts().waiting).toBe(2);
  });

  const outcomes = async (...ids: ReturnType<typeof span>[]) =>
    (await acceptRows(createWriter(), ...ids.map((each) => named(each)))).map((outcome) => outcome === 'accepted');

  it('count separately if the same ids recur at different times', async () => {
    const calls = [0, 3, 60].flatMap((seconds) => [
      payload('chatcmpl-7', later(seconds)),
      span('b', { parent: 'a', response: `r${seconds}` }, later(seconds)),
      span('a', {}, later(seconds)),
    ]);
    // In each run, the outer and inner spans describe the same call.
    expect(await outcomes(...calls)).toEqual([true, true, false, true, true, false, true, true, false]);
    expect(await outcomes(...calls)).toEqual(calls.map(() => false));
  });

  it('count separately if concurrent calls share an id', async () => {
    const both = [0, 0.1, 0.2].flatMap((seconds, i) => [
      payload('chatcmpl-7', later(seconds)),
      idsOfSpan({ trace: `t${i}`, span: 's', response: 'chatcmpl-7' }, later(seconds)),
    ]);
    expect(await outcomes(...both)).toEqual([true, false, true, false, true, false]);
  });

  it.each([
    ['an inner span and then its parent', [span('inner', { parent: 'outer' }), span('outer')]],
    ['an outer span and then its child', [span('outer'), span('inner', { parent: 'outer' })]],
    ['three nested spans', [span('c', { parent: 'b' }), span('b', { parent: 'a' }), span('a')]],
    ['spans with the same response in one trace', [span('a', { response: 'r' }), span('b', { response: 'r' })]],
    ['a callback and a span', [payload('r'), span('a', { response: 'r' }, later(-0.4))]],
    [
      'a callback and a span with clock skew',
      [payload('chatcmpl-0af7651916cd43dd8448'), span('a', { response: 'chatcmpl-0af7651916cd43dd8448' }, later(90))],
    ],
    ['a span and a callback', [span('a', { response: 'r' }, later(0.7)), payload('r')]],
  ])('count once if reported in separate batches as %s', async (_, reports) => {
    const counted = [];
    for (const report of reports) counted.push(...(await outcomes(report)));
    expect(counted).toEqual(reports.map((_report, i) => i === 0));
  });

  it('accept a score under the name of any report', async () => {
    await outcomes(payload('r'), span('a', { response: 'r' }));
    expect(await acceptRows(createWriter(), score(scoredRequest({ span: ['t', 'a'] }), 0.25))).toEqual(['accepted']);
    expect(qualities()).toEqual([0.25]);
  });

  it('deduplicate plain observations by id without storing the id', async () => {
    const subject = createWriter();
    expect(
      await accept(subject, [
        { ...observation, id: 'x1' },
        { ...observation, id: 'x1' },
      ]),
    ).toEqual({
      accepted: 1,
      skipped: { duplicate: 1 },
      rejected: [],
    });
    expect(await accept(subject, [{ ...observation, id: 'x1' }])).toMatchObject({
      accepted: 0,
      skipped: { duplicate: 1 },
    });
    // The stored observation must not contain the id.
    expect(JSON.stringify([...store.observations.read([1])])).not.toContain('x1');
  });

  it('are forgotten after the request window', async () => {
    const subject = createWriter();
    await acceptRows(subject, named(), score(scoredRequest({ response: 'later' })));
    expect(store.requests.deleteChunkOlderThan(nowMs)).toBe(true);
    expect(await acceptRows(subject, named())).toEqual(['duplicate']);
    expect(store.requests.deleteChunkOlderThan(nowMs + 1)).toBe(true);
    expect(await acceptRows(subject, named(), named(payload('later')))).toEqual(['accepted', 'accepted']);
    expect(qualities()).toEqual([undefined, undefined, undefined]);
  });

  it.each([
    ['a LiteLLM response id', named(payload('a')), scoredRequest({ response: 'a' })],
    ['a LiteLLM call id', named(idsOfLitellm('a', times, 'call')), scoredRequest({ response: 'call' })],
    ['a plain id', named(idsOfPlain('a')), scoredRequest({ response: 'a' })],
    ['a span id', named(span('s')), scoredRequest({ span: ['t', 's'] })],
    ["a span's response id", named(span('s', { response: 'a' })), scoredRequest({ response: 'a' })],
    [
      'a span id and a response id',
      named(span('s', { response: 'a' })),
      scoredRequest({ response: 'a', span: ['t', 's'] }),
    ],
  ])('are matched to scores in either order by %s', async (_, request, names) => {
    expect(await acceptRows(createWriter(), request, score(names, 0.25))).toEqual(['accepted', 'accepted']);
    expect(qualities()).toEqual([0.25]);
    // A later score replaces the earlier one, and a score for another request has no effect.
    await acceptRows(
      createWriter(),
      score(names, 0.75),
      score(scoredRequest({ response: 'other', span: ['t', 'other'] }), 1),
    );
    expect(qualities()).toEqual([0.75]);
    store.observations.clear();
    store.requests.deleteChunkOlderThan(Infinity);
    expect(await acceptRows(createWriter(), score(names, 0.25), score(names, 0.5), request)).toEqual(
      Array(3).fill('accepted'),
    );
    expect(qualities()).toEqual([0.5]);
  });

  it('prefer their own quality and ignore scores once claimed', async () => {
    const subject = createWriter();
    const names = scoredRequest({ response: 'a' });
    await acceptRows(subject, score(names), named(payload('a'), { quality: 1 }));
    expect(qualities()).toEqual([1]);
    take([1], 'c/1');
    expect(await acceptRows(subject, score(names))).toEqual(['taken']);
    store.claims.settleNextChunk('c/1', 'published');
    expect(await acceptRows(subject, score(names))).toEqual(['taken']);
  });
});
