/** Repeats exported calls against a real store, whose ordinary ids expire after an hour or after five requests. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { type ExportedCall } from '@secagg/gateway-formats/exported-call-schema';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import * as fc from 'fast-check';
import { configSchema } from '../../src/config';
import { observationSettings } from '../../src/worker/messages';
import { type ObservationStore, openObservationStore } from '../../src/worker/observation-store';
import { useTestFolder } from '../support/test-directory';

const START_MS = Date.UTC(2026, 0, 1);
const PERIOD_MS = 6 * HOUR_MS;
const OBSERVATION = { model: 'm', task: 'general', success: true };
const directory = useTestFolder();
const layout = createSignedLayout({ pairs: { models: ['m'], maxRequests: 2500 } });
const random = (length: number) => new Uint8Array(randomBytes(length));
const { routers } = new LocalFleet({ routers: 3, committee: { size: 1, threshold: 1 }, random, nowMs: START_MS });
const encode = (values: readonly unknown[]): Uint8Array =>
  new TextEncoder().encode(values.map((value) => JSON.stringify(value)).join('\n'));

class Node {
  nowMs = START_MS;
  store!: ObservationStore;
  private readonly dataDir = mkdtempSync(join(directory(), 'node-'));

  /** Closes any open store first, like a restart. */
  async start(key = 0): Promise<this> {
    await this.store?.close();
    const config = configSchema.parse({
      ...{ id: 'r', cluster: 'ab'.repeat(16), coordinatorUrl: 'https://coordinator.example' },
      ...{ dataDir: this.dataDir, identityKeyFile: 'unused', authorityKeyFile: 'unused' },
      ...{ requestWindowHours: 1, maxRememberedRequests: 5 },
    });
    const options = { config: observationSettings(config), identity: routers[key].identity, aliases: NO_ALIASES };
    this.store = await openObservationStore(options, undefined, () => this.nowMs);
    return this;
  }

  setPeriod(minMs: number | undefined): Promise<unknown> {
    return this.store.setPeriodTerms(minMs === undefined ? undefined : { minMs, layout });
  }

  async advance(ms: number): Promise<void> {
    this.nowMs += ms;
    await this.store.deleteExpired();
  }

  async send(...calls: Omit<ExportedCall, 'observation'>[]) {
    const body = encode(calls.map((call) => ({ observation: OBSERVATION, ...call })));
    return (await this.store.acceptExport({ body, bounds: DEFAULT_BOUNDS })).answer;
  }

  report(): Promise<unknown> {
    return this.store.accept({ contentType: 'application/json', body: encode([OBSERVATION]), bounds: DEFAULT_BOUNDS });
  }
}

const createCalls = (count: number, timeMs?: number, prefix = 'call') =>
  Array.from({ length: count }, (_, index) => ({ id: `${prefix}-${index}`, time_ms: timeMs }));

let node: Node;
beforeEach(async () => void (node = await new Node().start()));
afterEach(() => node.store.close());

it('accepts no call twice, whatever happens between the exports', async () => {
  const step = fc.oneof(
    { weight: 4, arbitrary: fc.constant({ isExport: true }) },
    { weight: 4, arbitrary: fc.record({ advanceMs: fc.constantFrom(2 * HOUR_MS, 5 * HOUR_MS, 8 * DAY_MS, -DAY_MS) }) },
    { weight: 2, arbitrary: fc.record({ periodMs: fc.constantFrom(undefined, HOUR_MS, PERIOD_MS, 7 * DAY_MS) }) },
    fc.record({ key: fc.nat(1) }),
    fc.constant({ isRestore: true }),
  );
  const property = fc.asyncProperty(fc.array(step, { minLength: 12, maxLength: 20 }), async (steps) => {
    await node.store.close();
    node = await new Node().start();
    const calls = [...createCalls(2), ...createCalls(2, START_MS - 30 * DAY_MS, 'old')];
    const accepted: string[] = [];
    for (const [index, next] of steps.entries()) {
      if ('advanceMs' in next) await node.advance(next.advanceMs);
      else if ('periodMs' in next) await node.setPeriod(next.periodMs);
      else if ('key' in next) await node.start(next.key);
      else if ('isRestore' in next) await node.store.clear();
      else {
        calls.push(
          ...[-3 * HOUR_MS, 0, 4 * MINUTE_MS].flatMap((ms) => createCalls(1, node.nowMs + ms, `${index}${ms}`)),
        );
        for (const call of calls) if ((await node.send(call)).accepted > 0) accepted.push(call.id);
      }
    }
    expect(accepted).toEqual([...new Set(accepted)]);
  });
  await fc.assert(property, { numRuns: 25 });
}, 120_000);

describe('with periods', () => {
  beforeEach(() => node.setPeriod(PERIOD_MS));

  it('accepts the new calls of overlapping exports, even late ones', async () => {
    const first = createCalls(100, START_MS);
    expect((await node.send(...first)).accepted).toBe(100);
    await node.start();
    await node.advance(PERIOD_MS);
    const late = createCalls(7, START_MS, 'late');
    expect(await node.send(...first, ...late, late[0])).toMatchObject({ accepted: 7, skipped: { duplicate: 101 } });
  });

  describe('after the ordinary ids have expired', () => {
    it.each([
      ['a changed time', [{ id: 'a' }], { id: 'a' }],
      ['spans in another order', [{ id: 'child', other_ids: ['parent'] }], { id: 'parent', other_ids: ['child'] }],
      [
        'a span that a repetition has added',
        [{ id: 'child' }, { id: 'child', other_ids: ['parent'] }],
        { id: 'parent' },
      ],
      ['only the retry', [{ id: 'attempt-1', other_ids: ['call'] }], { id: 'attempt-2', other_ids: ['call'] }],
    ])('recognises a call with %s', async (_, earlier, later) => {
      for (const call of earlier) await node.send({ ...call, time_ms: START_MS });
      // The node accepts only the later of the two times.
      await node.advance(PERIOD_MS + 2 * MINUTE_MS);
      const answer = await node.send({ ...later, time_ms: START_MS + 3 * MINUTE_MS });
      expect(answer).toMatchObject({ accepted: 0, skipped: { duplicate: 1 } });
    });
  });

  it('counts the calls whose time it does not accept', async () => {
    const times = [undefined, START_MS - PERIOD_MS - 1, START_MS - PERIOD_MS, START_MS + HOUR_MS];
    expect(await node.send(...times.map((timeMs) => ({ id: String(timeMs), time_ms: timeMs })))).toMatchObject({
      accepted: 1,
      outside: { no_time: 1, too_old: 1, future: 1 },
      earliest_ms: START_MS - PERIOD_MS,
    });
  });

  it('accepts new calls after its clock was a year ahead', async () => {
    await node.send(...createCalls(1, START_MS));
    await node.advance(365 * DAY_MS);
    await node.advance(-365 * DAY_MS + HOUR_MS);
    expect((await node.send(...createCalls(1, node.nowMs, 'new'))).accepted).toBe(1);
  });

  it('accepts only later calls after it has lost its store', async () => {
    await node.store.recordLostStore();
    await node.advance(HOUR_MS);
    const answer = await node.send(...createCalls(2, START_MS), ...createCalls(1, node.nowMs, 'new'));
    expect(answer).toMatchObject({ accepted: 1, outside: { too_old: 2 } });
  });

  it("rejects exports until a period after a gateway's last report", async () => {
    await node.report();
    await node.start();
    await node.advance(PERIOD_MS - MINUTE_MS);
    await expect(node.send()).rejects.toThrow(/from a gateway.* after 2026-01-01T06:01/);
    const signal = node.store.putSignal({ body: encode([{}]), isExported: true });
    await expect(signal).rejects.toThrow('from a gateway');
    await node.advance(2 * MINUTE_MS);
    expect((await node.send(...createCalls(1, node.nowMs))).accepted).toBe(1);
  });
});

describe('without periods', () => {
  it('accepts calls of any age for a week, and then only recent ones', async () => {
    expect((await node.send(...createCalls(9), ...createCalls(9, 1000, 'old'))).accepted).toBe(18);
    await node.advance(7 * DAY_MS);
    expect(await node.send(...createCalls(10))).toMatchObject({ accepted: 1, skipped: { duplicate: 9 } });
    await node.advance(DAY_MS);
    const answer = await node.send(...createCalls(11), ...createCalls(1, node.nowMs - 6 * DAY_MS, 'new'));
    expect(answer).toMatchObject({ accepted: 1, outside: { no_time: 11 } });
  });

  it('skips the calls that a former gateway may have reported', async () => {
    await node.report();
    await node.advance(2 * DAY_MS);
    const answer = await node.send(...createCalls(3, START_MS), ...createCalls(1, START_MS + HOUR_MS, 'new'));
    expect(answer).toMatchObject({ accepted: 1, outside: { too_old: 3 } });
  });

  it.each([
    [{ id: 'child', other_ids: ['parent'] }, { id: 'parent' }],
    [{ id: 'child' }, { id: 'parent', other_ids: ['child'] }],
    [
      { id: 'attempt-1', other_ids: ['call'] },
      { id: 'attempt-2', other_ids: ['call'] },
    ],
  ])('recognises %j as %j', async (first, second) =>
    expect([(await node.send(first)).accepted, (await node.send(second)).accepted]).toEqual([1, 0]),
  );

  it('rejects only the invalid calls, and does not remember them', async () => {
    const invalid = { id: 'a', observation: { ...OBSERVATION, prompt: 'text' } };
    const answer = await node.send(invalid, { id: '' }, { id: 'b' });
    expect(answer).toMatchObject({ accepted: 1, rejected: [{ index: 0 }, { index: 1, path: 'id' }] });
    expect((await node.send({ id: 'a' })).accepted).toBe(1);
  });
});
