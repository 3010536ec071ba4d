import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeDirectory } from '@secagg/test-support/platform';
import { systemRandom } from '@secagg/host/identity-file';
import { hashToken } from '@secagg/host/public-files';
import { Logins } from '@secagg/http/logins';
import { type Call } from '@secagg/http/operation';
import { createParentMetrics } from '@secagg/metrics/internal/create-metrics';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { type Cohort } from './cohort';
import { createOperations } from './operations';
import { ParentStore } from './store';

const TOKEN = 'the-token-of-the-parent';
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
    ['if the parent has no token', undefined, {}],
  ])('shows the details %s', async (_, logins, call) => {
    expect(await fetchReadiness(logins, call)).toContain('acme: router-7');
  });
});
