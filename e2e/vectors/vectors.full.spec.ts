/** Follows docs/features/vectors.md with one fleet. The tests depend on each other. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type RouterNodeClient, type VectorResult } from '@secagg/client';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { vectorToBytes } from '@secagg/schema/internal/layout/vector';
import { freePort } from '@secagg/test-support/ports';
import { json, onTerminal, secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';

jest.setTimeout(240_000);

const LENGTH = 10_000;
/** Every round needs all three nodes. The large epsilon makes each node's vector visible in the sum. */
const INIT =
  `--cluster eu --vector-length ${LENGTH} --l2-bound 1 --min-participants 3 --max-participants 3 ` +
  '--candidates a --committee 1 --threshold 1 --assumed-colluders 0 --epsilon 400 --budget-epsilon 4000';

const IDS = ['a', 'b', 'c'];

const fleet = new Fleet(IDS, 'vectors');
const nodes: Record<string, RouterNodeClient> = {};
const urls: Record<string, string> = {};

/** A node retains its port, so that a waiting call survives a restart. Node b is a process, because it is killed. */
async function startNode(id: string): Promise<void> {
  const program = id === 'b' ? findShippedProgram : undefined;
  const port = id in urls ? new URL(urls[id]).port : String(await freePort());
  await fleet.startNode(id, { SECAGG_PORT: port, SECAGG_MAX_ROUND_RHO: '1000', SECAGG_BUDGET_RHO: '4000' }, program);
  ({ url: urls[id], client: nodes[id] } = fleet.node(id));
}

const publishRound = () => fleet.runRound(IDS);

const spike = (index: number, value: number) => new Float32Array(LENGTH).fill(value, index, index + 1);

/** Returns the elements that stand out from the noise, rounded to halves. */
const findSpikes = ({ sum, standard_error: error }: VectorResult) =>
  Object.fromEntries(
    [...sum].flatMap((value, i) => (Math.abs(value) > 6.5 * error.sum ? [[i, Math.round(2 * value) / 2]] : [])),
  );

async function put(id: string, query: string, type: string, body: string | Uint8Array) {
  const response = await fleet.fetch(`${urls[id]}/v1/vector${query}`, {
    method: 'PUT',
    headers: { 'content-type': type },
    body,
  });
  return { status: response.status, body: (await response.json()) as Record<string, unknown> };
}

beforeAll(async () => {
  await fleet.initialise({ policy: INIT });
  await fleet.startCoordinator();
  await fleet.enrol();
  await Promise.all(IDS.map((id) => startNode(id)));
});

afterAll(() => fleet.close());

describe('an invalid submission', () => {
  const zeros = JSON.stringify(new Array(LENGTH).fill(0));
  it.each<[string, string, string, string | Uint8Array]>([
    ['expected 10000 elements, got 2', '', 'application/json', '[1, 2]'],
    ['got NaN', '', 'application/json', '[1, NaN]'],
    ['at index 1, got Infinity', '', 'application/json', '[1, 1e999]'],
    ['an array of numbers', '', 'application/json', '{"vector": [1]}'],
    ['at index 7, got NaN', '?format=float32', 'application/octet-stream', new Uint8Array(spike(7, NaN).buffer)],
    ['expected 10000 elements, got 5000', '?format=float64', 'application/octet-stream', new Uint8Array(4 * LENGTH)],
    ['requires ?format=', '', 'application/octet-stream', new Uint8Array(8 * LENGTH)],
    ['latest round that this node knows is 0, got 9', '?after=9', 'application/json', zeros],
  ])('is rejected with "%s"', async (detail, query, type, body) => {
    expect((await put('a', query, type, body)).body).toMatchObject({
      code: 'invalid',
      detail: expect.stringContaining(detail),
    });
  });
});

describe('in the first round, for which node c has no vector', () => {
  let result: VectorResult;

  it('reports clipping and the replacement of a waiting vector', async () => {
    const first = await put('b', '', 'application/json', JSON.stringify([...spike(5, 0.5)]));
    expect(first.body).toEqual({ status: 'queued', after: 0, norm: 0.5, l2_bound: 1, clipped: false });
    const second = await put('b', '?format=float32', 'application/octet-stream', new Uint8Array(spike(1, -30).buffer));
    expect(second.body).toEqual({ status: 'replaced', after: 0, norm: 30, l2_bound: 1, clipped: true });
  });

  it('stores the vector sealed', () => {
    const data = fleet.at('b', 'data');
    const plain = Buffer.from(vectorToBytes(Float64Array.of(0, -30, 0))).toString('base64');
    const files = readdirSync(data).filter((name) => name.startsWith('observations.db'));
    expect(files.length).toBeGreaterThan(0);
    expect(files.filter((name) => readFileSync(join(data, name)).includes(plain))).toEqual([]);
  });

  it('sums the clipped vectors, including one acknowledged before a kill', async () => {
    await fleet.stopNode('b');
    await startNode('b');
    await nodes.a.submitVector(spike(0, 1), { after: 0 });
    [result] = await Promise.all([nodes.a.aggregateVector(spike(0, 1), { after: 0 }), publishRound()]);
    expect(findSpikes(result)).toEqual({ 0: 1, 1: -1 });
    expect(result).toMatchObject({ participants: 3, included: true, skipped_rounds: 0, length: LENGTH });
    expect(result.privacy.epsilon).toBeCloseTo(400, 1);
  });

  it('gives node c the same mean, as JSON', async () => {
    const response = await fleet.fetch(`${urls.c}/v1/vector/result?after=0&wait_ms=30000`);
    expect(await response.json()).toMatchObject({ round: result.round, included: false, mean: [...result.mean] });
  });

  it('shows the operator a usable result that passes the audit', async () => {
    expect(await json('round', 'result')).toMatchObject({ vector: { length: LENGTH, l2_bound: 1 } });
    expect((await onTerminal('round', 'result')).out).toMatch(/^vector +length +10000$/m);
  });

  it('returns the stored result to a caller that repeats the step', async () => {
    const repeated = await nodes.a.aggregateVector(spike(9, 1), { after: 0 });
    expect(repeated).toMatchObject({ round: result.round, sum: result.sum, submission: { status: 'too_late' } });
  });
});

describe('when a round aborts because a node is down', () => {
  it('sends the vector once, in the next round, despite a kill', async () => {
    await fleet.stopNode('c');
    const { after } = await nodes.b.submitVector(spike(2, 1));
    const waiting = nodes.b.aggregateVector(spike(2, 1), { after });
    const round = await fleet.startRound();
    await round.send([nodes.a, nodes.b]);
    expect(await nodes.b.submitVector(spike(2, 1), { after })).toMatchObject({ status: 'already_sent' });
    await fleet.stopNode('b');
    await round.close();
    expect(await round.waitForOutcome()).toMatchObject({ phase: 'aborted' });
    await Promise.all([startNode('b'), startNode('c')]);
    for (const id of ['a', 'b']) await fleet.waitUntilSettled(id, round.number);
    await publishRound();
    const result = await waiting;
    expect(findSpikes(result)).toEqual({ 2: 1 });
    expect(result).toMatchObject({ included: true, skipped_rounds: 0 });
  });
});

describe('after `cluster set-vector` has changed the length', () => {
  it('contributes zeros instead of a vector of the old length', async () => {
    const { after } = await nodes.a.submitVector(spike(0, 1));
    const changed = await json('cluster', 'set-vector', '--vector-length', '4', '--every-s', '86400');
    const warnings = [expect.stringContaining('can run out after 12 rounds (12 days)')];
    expect(changed).toMatchObject({ cluster: 'eu', vector: { length: 4, l2Bound: 1 }, warnings });
    await publishRound();
    const result = (await nodes.a.vectorResult({ after, waitMs: 30_000 })) as VectorResult;
    expect(result).toMatchObject({ length: 4, included: false });
    expect(findSpikes(result)).toEqual({});
  });

  it('accepts vectors of the new length', async () => {
    expect(await nodes.a.submitVector([0, 0, 0.6, 0.8])).toMatchObject({ clipped: false });
  });
});

it.each([
  ['--vector-length 5', 'requires both --vector-length and --l2-bound'],
  ['--vector-length 100001 --l2-bound 1', '--vector-length must be from 1 to 100000, got 100001'],
  ['--vector-length 5 --l2-bound 1 --models m', 'mutually exclusive'],
  ['--vector-length 5 --l2-bound 1 --unit request', 'requires --unit router'],
  ['--vector-length 5 --l2-bound 1 --max-participants 4', '--max-participants must be from 5'],
])('rejects fleet init %s', async (options, problem) => {
  const common = ['x', '--cluster', 'eu', '--coordinator', 'http://127.0.0.1:8400', '--dry-run'];
  expect((await secagg('fleet', 'init', ...common, ...options.split(' '))).err).toContain(problem);
});
