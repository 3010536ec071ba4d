/** Checks that a period of rejected batches degrades a node, unless a stranger sent them. */
import { writeFileSync } from 'node:fs';
import { type RouterNodeStatus } from '@secagg/client';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { useTestNode } from '../support/use-test-node';

const [OLD, NEW, STRANGER] = ['old', 'renewed', 'stranger'].map((name) => `${name}-token-0123456789abcdef`);
const ROW = JSON.stringify({ model: 'm1', task: 't1', success: true, latency_s: 1 });
const node = useTestNode();
let clock: ShiftedClock;
let current: string;

function setToken(token: string): void {
  current = token;
  writeFileSync(node.fleet.at('token'), token, { mode: 0o600 });
}

const start = (): Promise<void> => node.start({ ...clock.environment, SECAGG_TOKEN_FILE: node.fleet.at('token') });
const getHeaders = (token: string) => ({ 'content-type': 'application/json', authorization: `Bearer ${token}` });
const report = async (token: string, body = ROW): Promise<number> =>
  (await node.call('POST', '/v1/observations', body, getHeaders(token))).status;

async function readStatus(): Promise<RouterNodeStatus> {
  const response = await fetch(`${node.url}/v1/status`, { headers: getHeaders(current) });
  return (await response.json()) as RouterNodeStatus;
}

const findProblem = async () => (await readStatus()).due?.find(({ reason }) => reason === 'batches_rejected');

beforeEach(async () => {
  clock = ShiftedClock.install();
  setToken(OLD);
  await start();
  await report(OLD);
  expect((await readStatus()).reports?.accepted).toBe(1);
});
afterEach(() => clock.uninstall());

it.each([
  ['while it runs', false],
  ['during a restart', true],
])('reports a token that was rotated %s', async (_name, restarts) => {
  if (restarts) await node.stop();
  setToken(NEW);
  if (restarts) await start();
  clock.advance(0.9 * DAY_MS);
  expect([await report(OLD), await findProblem()]).toEqual([401, undefined]);
  clock.advance(0.2 * DAY_MS);
  expect(await findProblem()).toMatchObject({ severity: 'due', action: expect.stringContaining('token') as string });
  expect((await readStatus()).account?.current.summary).toContain("rejected the gateway's latest batch");
  expect([await report(NEW), await findProblem()]).toEqual([202, undefined]);
});

describe('after a period without an accepted request', () => {
  beforeEach(() => clock.advance(1.1 * DAY_MS));

  it.each([
    ['an unreadable body', '{'],
    ['only invalid rows', '[{"model":1}]'],
  ])('reports a batch with %s, for one period', async (_name, body) => {
    await report(OLD, body);
    expect(await findProblem()).toMatchObject({ severity: 'due' });
    clock.advance(DAY_MS);
    expect(await findProblem()).toBeUndefined();
  });

  it("ignores a stranger's batches", async () => {
    expect([await report(STRANGER), await report(STRANGER, '{'), await report('')]).toEqual([401, 401, 401]);
    expect(await findProblem()).toBeUndefined();
    expect((await readStatus()).account?.current.summary).not.toContain('rejected');
  });
});

describe("when only a model's successes are invalid", () => {
  const toAttributes = (values: object) =>
    Object.entries(values).map(([key, stringValue]) => ({ key, value: { stringValue } }));
  const times = { startTimeUnixNano: '1800000000000000000', endTimeUnixNano: '1800000001000000000' };
  const createSpan = (success: boolean) => ({
    ...(success ? {} : { ...times, status: { code: 2 } }),
    attributes: toAttributes({ 'gen_ai.operation.name': 'chat', 'gen_ai.request.model': 'rare' }),
  });
  const createPayload = (success: boolean) => ({
    model_group: 'rare',
    ...(success ? { status: 'success' } : { status: 'failure', startTime: 1.8e9, endTime: 1.8e9 }),
  });

  it.each<[string, (success: boolean) => object]>([
    ['/v1/observations', (success) => ({ model: 'rare', task: 't1', success, ...(success && { tokens: -1 }) })],
    ['/v1/ingest/litellm', (success) => [createPayload(success)]],
    ['/v1/traces', (success) => ({ resourceSpans: [{ scopeSpans: [{ spans: [createSpan(success)] }] }] })],
  ])('reports the distorted rate from %s after valid reports', async (path, create) => {
    for (const success of [false, true, true, true, true, true])
      await node.call('POST', path, JSON.stringify(create(success)), getHeaders(OLD));
    await report(OLD, `[${new Array(600).fill(ROW).join()}]`);
    const detail: unknown = expect.stringContaining('the success rate of "rare" from 83.3% to 0.0%');
    expect((await readStatus()).due).toContainEqual(
      expect.objectContaining({ reason: 'reports_rejected', severity: 'due', detail }),
    );
  });
});

describe('after a report with a wrong token', () => {
  const listTokenProblems = async () => (await readStatus()).due.filter(({ detail }) => detail.includes('token'));
  beforeEach(() => report(STRANGER));

  it('retains a note that does not change the verdict', async () => {
    clock.advance(0.5 * DAY_MS);
    expect(await listTokenProblems()).toMatchObject([{ reason: 'token_rejected', severity: 'note' }]);
  });

  it('clears that note with the next accepted report', async () => {
    await report(OLD);
    expect(await listTokenProblems()).toMatchObject([{ reason: 'reports_unauthorized' }]);
  });
});
