/** Retries batches that a node of 0.10.0 accepted, after that node has been upgraded. */
import { StoredFleet } from '../support/stored-fleet';

jest.setTimeout(120_000);

const MINIMAL = { model: 'm', task: 't', success: true, latency_s: 1 };
/** Every field that 0.10.0 accepts, in another order than the schema's. */
const COMPLETE = {
  fallback_of: 'first-ranking',
  ranking_id: 'private',
  id: 'request-1',
  requester: 'user-1',
  reasoning_tokens: 5,
  cache_write_tokens: 10,
  cache_read_tokens: 20,
  output_tokens: 30,
  tokens: 100,
  cost_usd: 1e-7,
  quality: 0.25,
  latency_s: 0.5,
  success: 1,
  task: 't',
  model: 'm',
};
/** The stored node has accepted this batch with the same key. */
const BATCH = [MINIMAL, { ...MINIMAL, quality: null }, COMPLETE];
const STORED_NUMBERS = Object.entries(COMPLETE).filter(([, value]) => typeof value === 'number');

let fleet: StoredFleet;

async function send(rows: readonly object[]) {
  const response = await fetch(`${fleet.node('router-0').url}/v1/observations`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': 'batch-1' },
    body: JSON.stringify(rows),
  });
  return { status: response.status, body: (await response.json()) as object };
}

beforeAll(async () => {
  fleet = await StoredFleet.unpack('retried-batch');
  await fleet.startNode('router-0');
});
afterAll(() => fleet.close());

it('repeats the response without storing the rows again', async () => {
  expect(await send(BATCH)).toMatchObject({ status: 202, body: { accepted: 3 } });
  // The fallback was routed, so it has no row.
  expect((await fleet.status('router-0')).observations.waiting).toBe(2);
});

it.each(STORED_NUMBERS)('rejects the same key with another %s', async (field) => {
  expect(await send(BATCH.with(2, { ...COMPLETE, [field]: 0 }))).toMatchObject({ status: 409 });
});
