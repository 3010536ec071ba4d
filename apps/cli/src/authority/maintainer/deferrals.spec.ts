import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type CoordinatorClient } from '@secagg/client';
import { type Invitation } from '@secagg/schema';
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';
import { json } from '../../../test/support/secagg';
import { FleetDirectory } from '../../fleet-directory/fleet-directory';
import { deferAdmissions, fetchLatestResults } from './deferrals';

const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
const START_MS = Date.now();
let hour = 0;
const directory = new FleetDirectory(join(root, 'fleet'), () => START_MS + hour * HOUR_MS);
const INIT =
  'fleet init acme --coordinator https://secagg.example --owners several ' +
  '--nodes a,b,c,d,e,f --candidates a,b,c,g --models small';
beforeAll(() => json(...INIT.split(' '), '--dir', directory.path));
afterAll(() => rmSync(root, { recursive: true }));

beforeEach(() => rmSync(directory.at('deferred-admissions.json'), { force: true }));

const RESULT = { signal: { aggregation_round: 1, participant_count: 6 } };

/** Returns the new routers that must wait, given the coordinator's latest round and its latest usable result. */
async function listDeferred(atHour: number, latest?: object, result: object | null = RESULT): Promise<string[]> {
  hour = atHour;
  const [{ cluster }] = directory.policy().clusters;
  const terms = { cluster, roles: ['router'], not_after_ms: START_MS + 30 * DAY_MS };
  const invitations = ['g', 'h', 'i'].map(
    (id, index) => ({ ...terms, id, public_key: new Uint8Array(32).fill(index) }) as Invitation,
  );
  const client = { signal: async () => result ?? undefined, latestRound: async () => latest };
  const results = await fetchLatestResults(directory, client as unknown as CoordinatorClient);
  return [...deferAdmissions(directory, invitations, results).keys()];
}

const createRound = (round: number, nextHour: number, reason = 'low_traffic', phase = 'published') => ({
  round,
  phase,
  contributions: 6,
  next: { at_ms: START_MS + nextHour * HOUR_MS, put_off: { reason } },
});

describe('when three new routers would raise the minimum above the six running routers', () => {
  it('defers all of them except the committee candidate', async () => {
    expect(await listDeferred(0)).toEqual(['h', 'i']);
  });

  describe('in a fleet with daily rounds', () => {
    const latest = { ...createRound(1, 24), next: { at_ms: START_MS + 24 * HOUR_MS } };

    it('waits beyond the signed period for the next round', async () => {
      await listDeferred(0, latest);
      expect(await listDeferred(23, latest)).toEqual(['h', 'i']);
    });

    it.each([
      ['is unreachable', undefined, null],
      ['states no time', { ...latest, next: undefined }, RESULT],
      ['has begun that round', { ...latest, round: 2, phase: 'collecting' }, RESULT],
    ])('continues to wait if the coordinator %s', async (_, later, result) => {
      await listDeferred(0, latest);
      expect(await listDeferred(24, later, result)).toEqual(['h', 'i']);
    });

    it('admits them if that round is a period late', async () => {
      await listDeferred(0, latest);
      expect(await listDeferred(30, latest)).toEqual([]);
    });
  });

  describe('in a fleet that has lengthened its period', () => {
    it.each([
      ['has a result', RESULT],
      ['has had only closed pairs', null],
    ])('waits for the next round if the fleet %s', async (_, result) => {
      await listDeferred(0, createRound(1, 24), result);
      expect(await listDeferred(23, createRound(1, 24), result)).toEqual(['h', 'i']);
    });

    it.each([
      ['closed every pair', 25, createRound(2, 48, 'all_withheld')],
      ['had too few routers', 25, createRound(2, 48, 'too_few_routers', 'aborted')],
      ['is a period late', 30, createRound(1, 24)],
      ['keeps being postponed', 7 * 24, createRound(1, 1000)],
    ])('admits them if that round %s', async (_, atHour, latest) => {
      expect(await listDeferred(0, createRound(1, 24))).toEqual(['h', 'i']);
      expect(await listDeferred(atHour, latest)).toEqual([]);
    });
  });
});
