import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeDirectory } from '@secagg/test-support/platform';
import { hashToken, systemRandom } from '@secagg/host';
import { type Call, Logins } from '@secagg/http';
import { createParentMetrics } from '@secagg/metrics/internal';
import { partyId } from '@secagg/schema/internal';
import { type Cohort } from './cohort';
import { createOperations } from './operations';
import { ParentStore } from './store';

const TOKEN = 'the-token-of-the-parent';
const COUNTED_ROUND = {
  fleet: 'acme',
  cluster: 'ab'.repeat(16),
  round: 1,
  decision_hash: new Uint8Array(32),
  participants: 5,
  noise_variance_numerator: 0,
  noise_variance_denominator: 1,
};
const identity = { id: partyId.parse('parent'), secretKey: systemRandom(32) };
const reader = { name: 'reader', role: 'viewer' as const, tokenHash: hashToken(TOKEN) };
const required = new Logins(() => [reader], identity.secretKey, Date.now);
const directory = mkdtempSync(join(tmpdir(), 'secagg-parent-'));
const store = ParentStore.open(directory, false);
afterAll(() => {
  store.close();
  removeDirectory(directory);
});

it('reports an unwritable store in the metrics until it recovers', async () => {
  const operation = createOperations(identity, store, [], createParentMetrics()).find(
    ({ path }) => path === '/metrics',
  )!;
  const scrape = async (): Promise<string> => String((await operation.handle({ headers: {} } as Call)).body);
  jest.spyOn(store, 'check').mockImplementationOnce(() => {
    throw new Error('the disk is full');
  });
  expect(await scrape()).toContain('secure_agg_not_ready{reason="store_unwritable"} 1');
  expect(await scrape()).toContain('secure_agg_not_ready{reason="store_unwritable"} 0');
});

describe('when two cohorts have problems', () => {
  const cohorts = ['acme', 'globex'].map((fleet) => ({ config: { fleet }, problem: 'router-7 is revoked' }) as Cohort);

  async function fetchReadiness(logins: Logins | undefined, call: Partial<Call>): Promise<string> {
    const operations = createOperations(identity, store, cohorts, createParentMetrics(), logins);
    const { body } = await operations.find(({ path }) => path === '/readyz')!.handle({ headers: {}, ...call } as Call);
    return String(body);
  }

  it.each([{}, { authorization: 'Bearer wrong' }])('shows only the reason to a caller with %j', async (headers) => {
    const shown = await fetchReadiness(required, { headers });
    expect(shown).not.toMatch(/acme|globex|router-7/);
    expect(JSON.parse(shown)).toMatchObject({ reasons: [{ reason: 'cohort_left_out' }] });
  });

  it.each([
    ['with the token', required, { headers: { authorization: `Bearer ${TOKEN}` } }],
    ['on the monitor port', required, { isFromMonitor: true }],
    ['if the parent has no token', undefined, {}],
  ])('shows the details %s', async (_, logins, call) => {
    expect(await fetchReadiness(logins, call)).toContain('acme: router-7');
  });
});

it.each(
  [
    [undefined, 2],
    ['secagg/0.7.0 secagg-round/4', 2],
    ['secagg/0.8.0 secagg-round/5', 1],
    ['curl/8.5.0', 1],
  ].flatMap((client) => ['presence', 'speed_knot'].map((field) => [...client, field])),
)('skips new totals only for earlier releases (%s, %i, %s)', async (userAgent, expected, field) => {
  const totals = {
    fleets: () => [],
    nextTotal: (after: number) => after + 1,
    getSums: jest.fn((totalMs: number) => {
      const names =
        totalMs === 1
          ? ['samples', 'successes', ...Array(field === 'presence' ? 1 : 14).fill(field)]
          : ['samples', 'successes'];
      const fields = names.map((name) => ({ name, scale: 100, bound_units: 100, centre_units: 0 }));
      return { keys: ['m:t'], fields, sums: names.map(() => 0), rounds: [COUNTED_ROUND] };
    }),
  };
  const [getTotal] = createOperations(identity, totals as unknown as ParentStore, [], createParentMetrics());
  await getTotal.handle({ headers: { 'user-agent': userAgent }, query: { after: 0, without: '' } } as unknown as Call);
  expect(totals.getSums).toHaveBeenLastCalledWith(expected, '');
});
