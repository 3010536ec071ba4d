/** Tests which signed totals a node accepts from its parent. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createTasks } from '@secagg/fixtures/tasks';
import { generateIdentityKey } from '@secagg/crypto';
import { Database } from '@secagg/journal/sqlite';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { acceptTotal, followTotals } from '@secagg/node-routing/beliefs/totals';
import { type Total, TOTALS } from '@secagg/schema/internal/messages/total';
import { signTotal } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { createClusterHash, type PartyId, type RoundNumber } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { pino } from 'pino';
import { createTotalStore } from '../../../src/features/feature-host';
import { useTestFolder } from '../../support/test-directory';
import { CountedRounds, RoundHistory } from '../../../src/store/router/round-history';
import { routerMigrations } from '../../../src/store/router/router-migrations';

const directory = useTestFolder();
const NOW_MS = 1_800_000_000_000;
const fields = defaultFields();

const buildTotal = (fleets: readonly string[], closedMs = NOW_MS): Total => ({
  v: 1,
  parent: 'parent' as PartyId,
  closed_ms: closedMs,
  keys: ['m:t'],
  fields,
  rounds: fleets.map((fleet) => ({
    fleet,
    cluster: createClusterHash(fleet, 'a-salt'),
    round: 1 as RoundNumber,
    decision_hash: new Uint8Array(32),
    participants: 10,
    noise_variance_numerator: 3,
    noise_variance_denominator: 2,
  })),
  sums: fields.map(({ scale }) => 100 * scale),
});

function routerOver(database: Database, learned: KnownRound[]) {
  const core = {
    config: { cluster: 'own' },
    store: {
      history: new RoundHistory(database),
      counted: new CountedRounds(database),
      transaction: <T>(work: () => T) => database.transaction(work),
      unlocked: () => database.unlocked(),
    },
    roundFeed: { learn: (round: KnownRound) => void learned.push(round) },
    now: () => NOW_MS,
  } as unknown as Parameters<typeof createTotalStore>[0];
  return { ...core, log: pino({ level: 'silent' }), totals: createTotalStore(core) };
}

it("accepts other fleets' totals, rejecting its own rounds and duplicates", async () => {
  const database = Database.open(join(directory(), 'router.db'), routerMigrations);
  const learned: KnownRound[] = [];
  const router = routerOver(database, learned);

  await acceptTotal(router, buildTotal(['north', 'west']), 'east');
  expect(learned).toMatchObject([
    { round: NOW_MS, timeMs: NOW_MS, participants: 20, isOfUse: true, source: { noiseVariance: 30 } },
  ]);
  await expect(acceptTotal(router, buildTotal(['east', 'south'], NOW_MS + 1), 'east')).rejects.toThrow(
    "this node's own fleet",
  );
  await expect(acceptTotal(router, buildTotal(['south', 'west'], NOW_MS + 1), 'east')).rejects.toThrow(
    'already included in an earlier total',
  );
  expect(learned).toHaveLength(1);

  // The parent's clock is years ahead.
  await acceptTotal(router, buildTotal(['south'], 2 * NOW_MS), 'east');
  expect(router.store.history.get(TOTALS, 2 * NOW_MS)?.timeMs).toBe(NOW_MS);
  database.close();
});

/**
 * Polls a fake parent the given number of times.
 * @returns the `after` parameter of each request
 */
async function follow(
  database: Database,
  learned: KnownRound[],
  times: number,
  answer: (after: number) => Total | undefined,
  rejected: string[] = [],
): Promise<number[]> {
  const parent = { id: 'parent' as PartyId, ...generateIdentityKey((length) => new Uint8Array(length).fill(7)) };
  const asked: number[] = [];
  const stop = new AbortController();
  const server = createServer((request, response) => {
    const after = Number(new URL(request.url ?? '', 'http://x').searchParams.get('after'));
    asked.push(after);
    const total = answer(after);
    if (asked.length === times) stop.abort();
    if (!total) {
      response.writeHead(204).end();
      return;
    }
    const { v: _v, parent: _parent, closed_ms: closedMs, ...sums } = total;
    response.setHeader('content-type', 'application/cbor');
    response.end(signedMessage.encode(signTotal(parent, closedMs, sums)));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const parentKey = Buffer.from(parent.publicKey).toString('hex');
  const router = {
    ...routerOver(database, learned),
    config: { cluster: 'own', parentUrl: `http://127.0.0.1:${port}`, parentKey, parentPollMs: 1 },
    tasks: createTasks(),
    waitForFleet: async () => 'east',
    metrics: { messageRefused: (code: string) => void rejected.push(code) },
  } as unknown as Parameters<typeof followTotals>[0];
  await followTotals(router, stop.signal).catch(() => undefined);
  server.close();
  return asked;
}

it('discards keys that its own catalogue lacks', async () => {
  const database = Database.open(join(directory(), 'router.db'), routerMigrations);
  const total = buildTotal(['west']);
  const layout = { keys: ['m:t', 'own:t'], fields };
  const ours = { cluster: 'own', round: 1, timeMs: NOW_MS, participants: 9, isOfUse: true, isOurs: true, layout };
  const source = { kind: 'sums', layout, sums: new Float64Array(2 * fields.length), noiseVariance: 1 } as const;
  new RoundHistory(database).put({ ...ours, source }, NOW_MS);
  const keys = ['a:t', 'm:t', 'z:t'];
  const learned: KnownRound[] = [];
  await follow(database, learned, 2, (after) =>
    after === 0 ? { ...total, keys, sums: keys.flatMap((_, k) => total.sums.map((sum) => k * sum)) } : undefined,
  );
  expect(learned).toMatchObject([{ layout: { keys: ['m:t'] }, source: { sums: Float64Array.from(total.sums) } }]);
  database.close();
});

it('stores the noise of only those rounds that opened a pair', async () => {
  const database = Database.open(join(directory(), 'router.db'), routerMigrations);
  const history = new RoundHistory(database);
  const layout = { keys: ['m:t', 'z:t'], fields };
  const ours = { cluster: 'own', round: 1, timeMs: NOW_MS, participants: 9, isOfUse: true, isOurs: true, layout };
  const source = { kind: 'sums', layout, sums: new Float64Array(2 * fields.length), noiseVariance: 1 } as const;
  history.put({ ...ours, source }, NOW_MS);
  const { rounds, sums, ...header } = buildTotal(['north', 'west']);
  const keys = ['a:t', 'm:t', 'z:t'];
  const total = {
    ...header,
    keys,
    sums: keys.flatMap(() => sums),
    rounds: [{ ...rounds[0], closed: Uint8Array.of(0b010) }, rounds[1]],
  };
  await follow(database, [], 2, (after) => (after === 0 ? total : undefined));
  expect(history.get(TOTALS, NOW_MS)?.source).toMatchObject({
    layout: { keys: layout.keys },
    noiseByKey: [15, 30],
    rounds: 2,
  });
  database.close();
});

it('polls again after receiving a total meant for another fleet', async () => {
  const database = Database.open(join(directory(), 'router.db'), routerMigrations);
  const learned: KnownRound[] = [];
  const shown = [buildTotal(['east', 'west']), buildTotal(['west'])];
  expect(await follow(database, learned, 3, () => shown.shift())).toEqual([0, 0, NOW_MS]);
  database.close();
  expect(learned).toMatchObject([{ round: NOW_MS, participants: 10 }]);
});

it('rejects a replayed total', async () => {
  const database = Database.open(join(directory(), 'router.db'), routerMigrations);
  const learned: KnownRound[] = [];
  const rejected: string[] = [];
  expect(await follow(database, learned, 3, () => buildTotal(['west']), rejected)).toEqual([0, NOW_MS, NOW_MS]);
  expect(learned).toHaveLength(1);
  expect(rejected).toEqual(['stale_round']);
  database.close();
});

it('backs off after invalid totals and resumes from the last stored', async () => {
  const database = Database.open(join(directory(), 'router.db'), routerMigrations);
  const pauses = jest.spyOn(Math, 'random').mockReturnValue(1);
  const startedMs = performance.now();
  // The second total includes the node's own fleet, as it would if the parent had removed that fleet.
  const answer = (after: number) => (after === 0 ? buildTotal(['west'], 2 * NOW_MS) : buildTotal(['east'], 3 * NOW_MS));
  expect(await follow(database, [], 4, answer)).toEqual([0, 2 * NOW_MS, 2 * NOW_MS, 2 * NOW_MS]);
  expect(performance.now() - startedMs).toBeGreaterThan(2_500);
  pauses.mockRestore();
  expect(await follow(database, [], 3, () => undefined)).toEqual([2 * NOW_MS, 2 * NOW_MS, 2 * NOW_MS]);
  database.close();
});
