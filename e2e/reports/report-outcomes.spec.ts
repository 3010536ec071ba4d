/** Checks that a node's status accounts for every report, and notices if many are lost. */
import { writeFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { createPayload, createSpan, wrapSpans } from '../../apps/router-node/test/support/named-calls';
import { Fleet } from '../support/fleet';

const NODE = 'router-0';
const PAIR_LIMIT = 60;
const HOUR_MS = 3_600_000;
const TOKEN = 't'.repeat(64);
const fleet = new Fleet();

jest.setTimeout(300_000);

type Kind = 'valid' | 'invalid' | 'stale' | 'unlisted' | 'routed' | 'repeated';

interface Route {
  readonly path: string;
  /** The kinds of report that the format can express. */
  readonly kinds: readonly Kind[];
  readonly isScore?: true;
  readonly create: (kind: Kind) => object;
  readonly wrap?: (reports: readonly object[]) => object;
}

let ids = 0;
const createId = (): string => `id-${(ids += 1)}`;
const chooseModel = (kind: Kind): string => (kind === 'unlisted' ? 'private' : 'm');
const chooseEnd = (kind: Kind): number => Date.now() - (kind === 'stale' ? HOUR_MS : 0);

const observations: Route = {
  path: '/v1/observations',
  kinds: ['valid', 'invalid', 'unlisted', 'routed', 'repeated'],
  create: (kind) => ({
    id: createId(),
    model: chooseModel(kind),
    success: kind === 'invalid' ? 'maybe' : true,
    latency_s: 1,
    ...(kind === 'routed' && { ranking_id: 'private' }),
  }),
};
const litellm: Route = {
  path: '/v1/ingest/litellm',
  kinds: ['valid', 'invalid', 'stale', 'unlisted', 'repeated'],
  create: (kind) =>
    createPayload(chooseModel(kind), chooseModel(kind), chooseEnd(kind), kind === 'invalid' ? { startTime: 'x' } : {}),
};
const traces: Route = {
  path: '/v1/traces',
  kinds: litellm.kinds,
  create: (kind) =>
    createSpan({ 'gen_ai.request.model': kind === 'invalid' ? 'm'.repeat(300) : chooseModel(kind) }, chooseEnd(kind)),
  wrap: wrapSpans,
};
const scores: Route = {
  path: '/v1/scores',
  kinds: ['valid', 'invalid'],
  isScore: true,
  create: (kind) => ({ id: createId(), quality: kind === 'invalid' ? 2 : 1 }),
};
const logs: Route = {
  path: '/v1/logs',
  kinds: scores.kinds,
  isScore: true,
  create: (kind) => ({
    eventName: 'gen_ai.evaluation.result',
    attributes: [
      { key: 'gen_ai.evaluation.name', value: { stringValue: 'quality' } },
      { key: 'gen_ai.evaluation.score.value', value: { doubleValue: 1 } },
      ...(kind === 'invalid' ? [] : [{ key: 'gen_ai.response.id', value: { stringValue: createId() } }]),
    ],
  }),
  wrap: (logRecords) => ({ resourceLogs: [{ scopeLogs: [{ logRecords }] }] }),
};

async function post(path: string, body: string, headers: Record<string, string> = {}, node = NODE): Promise<number> {
  const response = await fetch(fleet.node(node).url + path, {
    method: 'POST',
    headers: { 'content-type': 'application/json', authorization: `Bearer ${TOKEN}`, ...headers },
    body,
  });
  await response.arrayBuffer();
  return response.status;
}

const encode = ({ wrap }: Route, reports: readonly object[]): string => JSON.stringify(wrap ? wrap(reports) : reports);

beforeAll(async () => {
  await fleet.initialise({ options: `--models m --requests-per-pair ${PAIR_LIMIT} --min-routers-per-pair 1` });
  await fleet.startCoordinator();
  await fleet.enrol();
  // The fleet's clients read the token from each node's directory.
  for (const id of fleet.ids) writeFileSync(fleet.at(id, 'token.key'), TOKEN, { mode: 0o600 });
  await fleet.startNodes({ SECAGG_EVALUATION_SCALE: '0..1' });
});
afterAll(() => fleet.close());

describe('with a random mix of reports on every route', () => {
  /** The expected counts, derived only from what the test has sent. */
  const total = { sent: 0, scores: 0, stale: 0, routed: 0, skipped: 0, rejected: 0, published: 0 };
  const earlier = { unlisted: 0, unsampled: 0 };
  const period = { valid: 0, unlisted: 0, stale: 0 };

  function expectFirst(route: Route, kind: Kind): void {
    if (kind === 'invalid') total.rejected += 1;
    else if (route.isScore) total.scores += 1;
    else if (kind === 'routed') total.routed += 1;
    else period[kind === 'repeated' ? 'valid' : kind] += 1;
    if (kind === 'stale') total.stale += 1;
    if (kind === 'repeated') total.skipped += 1;
  }

  async function send(route: Route, kinds: readonly Kind[], mode: 'plain' | 'twice' | 'atomic'): Promise<void> {
    const reports = kinds.flatMap((kind) => Array<object>(kind === 'repeated' ? 2 : 1).fill(route.create(kind)));
    const invalid = kinds.filter((kind) => kind === 'invalid').length;
    const isAtomic = mode === 'atomic' && route === observations;
    const headers = { 'idempotency-key': createId() };
    await post(route.path + (isAtomic ? '?atomic=true' : ''), encode(route, reports), headers);
    total.sent += reports.length;
    if (isAtomic && invalid > 0) total.rejected += reports.length;
    else for (const kind of kinds) expectFirst(route, kind);
    if (mode !== 'twice' || route.isScore) return;
    await post(route.path, encode(route, reports), headers);
    total.sent += reports.length;
    total.rejected += invalid;
    total.skipped += reports.length - invalid;
  }

  async function checkStatus(): Promise<void> {
    const { reports, requests } = await fleet.status(NODE);
    const sampled = Math.min(period.valid, PAIR_LIMIT);
    const { stale, routed, skipped, rejected } = total;
    const reasons = {
      stale,
      routed,
      // Each score has an id of its own, so it finds no request.
      unmatched_score: total.scores,
      unlisted: period.unlisted + earlier.unlisted,
      unsampled: period.valid - sampled + earlier.unsampled,
    };
    const omitted = Object.fromEntries(Object.entries(reasons).filter(([, count]) => count > 0));
    const counted = total.published + sampled;
    expect(reports?.outcomes).toEqual({ counted, omitted, skipped, rejected });
    expect(Object.values(omitted).reduce((sum, count) => sum + count, counted + skipped + rejected)).toBe(total.sent);
    expect(requests?.received).toBe(period.valid + period.unlisted + period.stale);
  }

  const drawBatch = (route: Route) =>
    fc.tuple(
      fc.constant(route),
      fc.array(fc.constantFrom(...route.kinds), { minLength: 1, maxLength: 12 }),
      fc.constantFrom('plain', 'twice', 'atomic'),
    );
  const sendMix = (): Promise<void> =>
    fc.assert(
      fc.property(fc.tuple(...[observations, litellm, traces, scores, logs].map(drawBatch)), async (batches) => {
        for (const [route, kinds, mode] of batches) await send(route, kinds, mode);
        await checkStatus();
      }),
      // Each run continues from the state of the previous one, so a failure cannot be shrunk.
      { numRuns: 20, endOnFailure: true },
    );

  it('shows each report exactly once', sendMix);

  it('does so after a round', async () => {
    await fleet.runRound();
    total.published = Math.min(period.valid, PAIR_LIMIT);
    Object.assign(earlier, { unlisted: period.unlisted, unsampled: period.valid - total.published });
    Object.assign(period, { valid: 0, unlisted: 0, stale: 0 });
    await sendMix();
  });
});

describe('lost reports', () => {
  const node = 'router-1';
  const sendMany = (route: Route, kind: Kind, headers?: Record<string, string>): Promise<number> =>
    post(
      route.path,
      encode(
        route,
        Array.from({ length: 100 }, () => route.create(kind)),
      ),
      headers,
      node,
    );
  const findProblem = async () => (await fleet.status(node)).due?.find(({ reason }) => reason === 'reports_lost');

  async function repeat(send: () => Promise<unknown>): Promise<void> {
    for (let count = 0; count < 20; count += 1) await send();
  }

  // The check for recurring losses covers a minute.
  afterEach(() => fleet.clock.advanceTo(Date.now() + 60_000));

  it.each<[string, () => Promise<unknown>, string]>([
    ['invalid reports', () => sendMany(observations, 'invalid'), 'correct the reports'],
    ['stale reports', () => sendMany(litellm, 'stale'), "sender's clock"],
    ['unreadable bodies', () => repeat(() => post(traces.path, '{', {}, node)), 'correct the reports'],
    ['a wrong content type', () => repeat(() => sendMany(scores, 'valid', { 'content-type': 'text/html' })), 'correct'],
  ])('are a problem after %s, until reports count again', async (_, send, advice) => {
    await send();
    expect(await findProblem()).toMatchObject({ severity: 'due', action: expect.stringContaining(advice) as string });
    await sendMany(observations, 'valid');
    expect(await findProblem()).toBeUndefined();
  });

  it.each<[string, () => Promise<unknown>]>([
    ['sampling', () => sendMany(observations, 'valid')],
    ['unlisted names', () => sendMany(observations, 'unlisted')],
    [
      'retries',
      () =>
        repeat(() => post(litellm.path, JSON.stringify(createPayload('m', 'm', Date.now(), { id: 'a' })), {}, node)),
    ],
    ['unauthorised callers', () => repeat(() => post(traces.path, '{', { authorization: 'Bearer wrong' }, node))],
  ])('exclude %s', async (_, send) => {
    await send();
    expect(await findProblem()).toBeUndefined();
  });
});
