/** Tests how the parent handles a malicious coordinator, or an attacker between the two. */
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CoordinatorClient } from '@secagg/coordinator-api/coordinator/coordinator-client';
import { removeDirectory } from '@secagg/test-support/platform';
import { generateIdentityKey } from '@secagg/crypto';
import { type Database } from '@secagg/journal/sqlite';
import { createParentMetrics } from '@secagg/metrics/internal/create-metrics';
import { openTotal } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { type PartyId, type RoundStatus, SecaggError } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { type CohortSums, cohortSumsMessage } from '@secagg/schema/internal/messages/total';
import { eventually } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { LocalCohort, NOW_MS } from '../test/support/local-cohort';
import { Cohort, type CohortDependencies } from './cohort';
import { type CohortConfig } from './config';
import { createOperations } from './operations';
import { ParentStore } from './store';

let directory: string;
let store: ParentStore;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'secagg-parent-'));
  store = ParentStore.open(directory, false);
});
afterEach(() => {
  store.close();
  removeDirectory(directory);
});

/** Follows a cohort until a condition is met. Returns the cohort's problem and the codes of any rejections. */
async function follow(
  { config, client }: { config: CohortConfig; client: CohortDependencies['client'] },
  until: (cohort: Cohort) => boolean,
  nowMs = NOW_MS + 60_000,
) {
  const refused: string[] = [];
  const onRejected = ({ code }: SecaggError) => void refused.push(code);
  const log = pino({ level: 'silent' });
  const cohort = new Cohort(config, { client, store, now: () => nowMs, log, onRejected });
  const stop = new AbortController();
  const following = cohort.follow(stop.signal);
  try {
    await eventually('the expected cohort state', () => until(cohort));
    return { problem: cohort.problem, refused };
  } finally {
    stop.abort();
    // A stopped loop may reject with the abort reason.
    await following.catch((error: unknown) => {
      if (error !== stop.signal.reason) throw error;
    });
  }
}

/** Returns the request count of each total, in order. */
function requests(): number[] {
  const found: number[] = [];
  for (let at = store.nextTotal(0, ''); at !== undefined; at = store.nextTotal(at, '')) {
    const { sums, fields } = store.getSums(at, '');
    found.push(sums[0] / fields[0].scale);
  }
  return found;
}

const hasRound = (round: number) => (cohort: Cohort) => cohort.newest?.round === round;
const hasAnswered = ({ problem }: Cohort) => problem !== 'its coordinator has not been contacted yet';
const isRejected = ({ problem }: Cohort) => problem?.startsWith('round') === true;

it('counts each round once, even after a coordinator rollback', async () => {
  const east = new LocalCohort('east');
  east.publish(1);
  await follow(east, hasRound(1));
  store.closeTotals(NOW_MS);
  east.publish(10);
  await follow(east, hasRound(2));
  // Simulate a coordinator that was rolled back and serves an old round as its latest.
  const forgetful = { ...east.client, latestRound: async () => ({ round: 1, phase: 'published' }) };
  const { problem } = await follow({ config: east.config, client: forgetful }, hasAnswered);
  expect(problem).toBe('its coordinator reports 1 as the latest round, but round 2 is already stored');
  store.closeTotals(NOW_MS);
  store.closeTotals(NOW_MS);
  expect(requests()).toEqual([2, 20]);
});

it('adds cohorts with signed pairs separately from released layouts', async () => {
  const signed = [1000, 2500].map((maxRequests) => createSignedLayout({ pairs: { models: ['m'], maxRequests } }));
  for (const [i, layout] of [...signed, createSignedLayout()].entries()) {
    const cohort = new LocalCohort(`cohort-${i}`, ['m:general'], layout);
    cohort.publish(10 ** i);
    await follow(cohort, hasRound(1));
  }
  store.closeTotals(NOW_MS);
  expect(requests()).toEqual([22, 200]);
});

it('adds cohorts with any minimum per pair separately from earlier layouts', async () => {
  // The third cohort's pair remains closed, because its two routers are below the minimum.
  const minimums = [{ routers: 2, requests: 1 }, { routers: 2, requests: 10 }, { routers: 3, requests: 10 }, undefined];
  for (const [i, minimum] of minimums.entries()) {
    const layout = createSignedLayout({ pairs: { models: ['m'], maxRequests: 1000, minimum } });
    const cohort = new LocalCohort(`cohort-${i}`, ['m:general'], layout);
    cohort.publish(10 ** i);
    await follow(cohort, hasRound(1));
  }
  store.closeTotals(NOW_MS);
  expect(requests().sort((a, b) => a - b)).toEqual([22, 2000]);
});

it('recovers from a false latest round number', async () => {
  const east = new LocalCohort('east');
  east.publish();
  let asked = 0;
  const latestRound = async () => ({ round: (asked += 1) === 1 ? 2 ** 50 : 1, phase: 'published' });
  const { refused } = await follow({ config: east.config, client: { ...east.client, latestRound } }, hasRound(1));
  expect(refused).toEqual([]);
});

it('rejects an earlier round served in place of the next', async () => {
  const east = new LocalCohort('east');
  east.publish();
  east.publish();
  const { client, config } = east;
  const outcome: typeof client.outcome = (cluster) => client.outcome(cluster, 1);
  const { problem, refused } = await follow({ config, client: { ...client, outcome } }, isRejected);
  expect(problem).toContain('round 2 failed verification: wrong_config');
  expect(refused).toEqual(['wrong_config']);
  store.closeTotals(NOW_MS);
  expect(requests()).toEqual([2]);
});

describe('when a round is hard to fetch or store', () => {
  it('stores a round dated in the future', async () => {
    const east = new LocalCohort('east');
    east.publish();
    await follow(east, hasRound(1), 0);
  });

  it('retries after forged responses and outages', async () => {
    const [east, west] = [new LocalCohort('east'), new LocalCohort('west')];
    for (const cohort of [east, west]) cohort.publish();
    const { client, config } = east;
    const honest = async () => client.outcome(config.cluster, 1, { terms: true });
    const failures = [
      honest,
      honest,
      async () => west.client.outcome(west.config.cluster, 1, { terms: true }),
      async () => Promise.reject(new SecaggError('malformed', 'the message is truncated')),
    ];
    const outcome: typeof client.outcome = (...asked) => (failures.shift() ?? (() => client.outcome(...asked)))();
    const outages = [
      new SecaggError('unavailable', 'the service responded with status 502', { status: 502 }),
      new SecaggError('malformed', 'the service responded with status 404', { status: 404, foreign: true }),
    ];
    const decision: typeof client.decision = async (...asked) => {
      const problem = outages.shift();
      if (problem) throw problem;
      return client.decision(...asked);
    };
    const { refused } = await follow({ config, client: { ...client, outcome, decision } }, hasRound(1));
    expect(refused).toEqual(['wrong_config', 'malformed']);
  });

  it('retries if a replica has not seen the round yet', async () => {
    const east = new LocalCohort('east');
    east.publish();
    const { client, config } = east;
    const late = [new SecaggError('no_round', 'there was no such round')];
    const roundStatus: typeof client.roundStatus = async (...asked) => {
      const problem = late.shift();
      if (problem) throw problem;
      return client.roundStatus(...asked);
    };
    await follow({ config, client: { ...client, roundStatus } }, hasRound(1));
  });

  it('retries after its own disk was full', async () => {
    const east = new LocalCohort('east');
    east.publish();
    const { database } = store as unknown as { database: Database };
    const full = Object.assign(new Error('database or disk is full'), { code: 'SQLITE_FULL' });
    jest.spyOn(database, 'durably').mockImplementationOnce(() => {
      throw full;
    });
    await follow(east, hasRound(1));
  });

  it('fetches a retained round that is far behind the latest', async () => {
    const east = new LocalCohort('east');
    east.publish();
    const { client, config } = east;
    const aborted = { round: 900, phase: 'aborted' } as const;
    const latestRound = async () => aborted;
    const roundStatus: typeof client.roundStatus = async (cluster, round) =>
      round === 900 ? (aborted as RoundStatus) : client.roundStatus(cluster, round);
    await follow({ config, client: { ...client, latestRound, roundStatus } }, hasRound(1));
  });

  it('continues after the configured authority key changes', async () => {
    const [before, after] = [new LocalCohort('east'), new LocalCohort('east')];
    before.publish();
    await follow(before, hasRound(1));
    for (const requests of [1, 10]) after.publish(requests);
    await follow(after, hasRound(2));
    store.closeTotals(NOW_MS);
    expect(requests()).toEqual([22]);
  });
});

it('reports a round that is not attested', async () => {
  const east = new LocalCohort('east');
  east.publish();
  const client = { ...east.client, outcome: async () => undefined };
  const { problem } = await follow({ config: east.config, client }, isRejected);
  expect(problem).toContain('round 1 is not attested');
});

it('skips an unattested round if a proxy cuts off long polls', async () => {
  const east = new LocalCohort('east');
  east.publish();
  east.publish();
  const outcome: CohortDependencies['client']['outcome'] = async (cluster, round, query, call) => {
    if (round === 2) return east.client.outcome(cluster, round, query, call);
    if (query?.waitMs) throw new SecaggError('unavailable', 'status 504', { status: 504, foreign: true });
    return undefined;
  };
  await follow({ config: east.config, client: { ...east.client, outcome } }, hasRound(2));
});

it('rejects an oversized outcome', async () => {
  const { client, config } = new LocalCohort('east');
  const server = createServer((_, response) => {
    response.writeHead(200, { 'content-length': 100 * 1024 * 1024 }).write('a');
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const http = new CoordinatorClient({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
  const roundStatus = async () => ({ phase: 'published' }) as RoundStatus;
  const large: CohortDependencies['client'] = {
    ...client,
    latestRound: async () => ({ round: 1, phase: 'published' }),
    roundStatus,
    outcome: (...asked) => http.outcome(...asked),
  };
  const { refused } = await follow({ config, client: large }, isRejected);
  expect(refused).toEqual(['too_large']);
  await http.close();
  server.close();
});

it('rejects an oversized response for the latest round', async () => {
  const { client, config } = new LocalCohort('east');
  const server = createServer((_, response) => {
    response.end(JSON.stringify({ round: 1, phase: 'published', more: Array.from({ length: 50_000 }, () => ({})) }));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const http = new CoordinatorClient({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
  const latestRound: typeof client.latestRound = (...asked) => http.latestRound(...asked);
  const { problem } = await follow({ config, client: { ...client, latestRound } }, hasAnswered);
  expect(problem).toMatch(/^too_large: /);
  await http.close();
  server.close();
});

it('does not spin if the coordinator responds without waiting', async () => {
  const { client, config } = new LocalCohort('east');
  let asked = 0;
  const roundStatus = async () => {
    asked += 1;
    return { phase: 'collecting' } as RoundStatus;
  };
  const latestRound = async () => ({ round: 1, phase: 'collecting' });
  await follow({ config, client: { ...client, latestRound, roundStatus } }, () => asked === 2);
  expect(asked).toBe(2);
});

it("excludes the caller's own rounds, even for a former cohort", async () => {
  const [east, west] = [new LocalCohort('east'), new LocalCohort('west')];
  for (const cohort of [east, west]) {
    cohort.publish();
    await follow(cohort, hasRound(1));
  }
  store.closeTotals(NOW_MS);
  const { publicKey, secretKey } = generateIdentityKey((length) => new Uint8Array(length).fill(7));
  const identity = { id: 'parent' as PartyId, secretKey };
  const operations = createOperations(identity, store, [], createParentMetrics());
  const getTotal = operations.find(({ id }) => id === 'get-total');
  const reply = await getTotal?.handle({ query: { after: 0, without: 'east' }, headers: {} } as never);
  const total = openTotal(publicKey, signedMessage.decode(reply?.body as Uint8Array));
  expect(total.rounds.map(({ fleet }) => fleet)).toEqual(['west']);
});

it('rejects a fleet with the wrong authority or name', async () => {
  const [east, west] = [new LocalCohort('east'), new LocalCohort('west')];
  west.publish();
  const of = async (config: CohortConfig) => (await follow({ config, client: west.client }, isRejected)).refused;
  const { cluster, authorityKey } = west.config;
  expect(await of({ ...east.config, cluster })).toEqual(['bad_signature']);
  expect(await of({ ...east.config, cluster, authorityKey })).toEqual(['wrong_config']);
  store.closeTotals(NOW_MS);
  expect(requests()).toEqual([]);
});

it('reports a misconfigured cohort before its first round', async () => {
  const [east, west] = [new LocalCohort('east'), new LocalCohort('west')];
  const { authorityKey, cluster } = east.config;
  const getProblem = async (changes: Partial<CohortConfig>) =>
    (await follow({ config: { ...west.config, ...changes }, client: west.client }, hasAnswered)).problem;
  expect(await getProblem({})).toBeUndefined();
  expect(await getProblem({ authorityKey })).toMatch(/^bad_signature: /);
  expect(await getProblem({ fleet: 'north' })).toBe(
    'wrong_config: the coordinator belongs to fleet west, expected north',
  );
  expect(await getProblem({ cluster })).toBe('policy: the fleet policy does not include this cluster');
});

it('totals rounds by catalogue and never recounts a deleted round', async () => {
  const cohorts = [new LocalCohort('a'), new LocalCohort('b', ['m:t', 'n:t']), new LocalCohort('c')];
  for (const [i, cohort] of cohorts.entries()) {
    cohort.publish(10 ** i);
    await follow(cohort, hasRound(1));
  }
  expect(store.closeTotals(NOW_MS)).toEqual([NOW_MS, NOW_MS + 1]);
  expect(requests()).toEqual([202, 20]);
  const others = store.getSums(NOW_MS, 'a');
  expect([others.sums[0] / others.fields[0].scale, others.rounds.map(({ fleet }) => fleet)]).toEqual([200, ['c']]);
  expect(store.nextTotal(0, 'b')).toBe(NOW_MS);
  expect(store.nextTotal(NOW_MS, 'b')).toBeUndefined();

  store.release(NOW_MS + 1, 0);
  expect(requests()).toEqual([20]);
  const [{ config, client }] = cohorts;
  await follow({ config, client }, ({ problem }) => problem === undefined);
  expect(store.closeTotals(NOW_MS + 5)).toEqual([]);
  cohorts[0].publish(3);
  await follow(cohorts[0], hasRound(2));
  store.closeTotals(NOW_MS + 5);
  expect(requests()).toEqual([20, 6]);
  expect(store.proof('a', config.cluster, 2)).toBeDefined();
});

it('deletes totals closed while the clock was years ahead', async () => {
  const east = new LocalCohort('east');
  const ahead = NOW_MS + 1e11;
  const dayMs = 86_400_000;
  const closed: number[] = [];
  for (const [round, nowMs] of [ahead, NOW_MS, NOW_MS + dayMs, NOW_MS + 3 * dayMs].entries()) {
    east.publish();
    await follow(east, hasRound(round + 1), nowMs);
    closed.push(...store.closeTotals(nowMs));
    store.release(nowMs, 2 * dayMs);
  }
  expect(closed).toEqual([ahead, ahead + 1, ahead + 2, ahead + 3]);
  // The round stored while the clock was ahead remains, because its true age is unknown.
  expect([store.nextTotal(0, ''), store.nextTotal(ahead, '')]).toEqual([ahead, ahead + 2]);
});

it('computes a total once for all callers', async () => {
  const cohorts = ['a', 'b', 'c'].map((name) => new LocalCohort(name));
  for (const cohort of cohorts) {
    cohort.publish();
    await follow(cohort, hasRound(1));
  }
  const closed = store.closeTotals(NOW_MS);
  // Corrupt the other fleets' rows, to show that only the caller's rounds are read again.
  const { database } = store as unknown as { database: Database };
  database.run("UPDATE rounds SET sums = x'00' WHERE fleet <> 'a'");
  const { sums, fields } = store.getSums(closed[0], 'a');
  expect(sums[0] / fields[0].scale).toBe(4);
});

it('starts another total when one is full', async () => {
  const east = new LocalCohort('east');
  east.publish();
  await follow(east, hasRound(1));
  const { database } = store as unknown as { database: Database };
  const columns = 'epoch, policy_version, roster_version, taken_ms, outcome, sums, catalogue, largest, total_ms';
  database.run(`
    INSERT INTO rounds (fleet, cluster, round, ${columns})
    WITH RECURSIVE later (number) AS (SELECT 2 UNION ALL SELECT number + 1 FROM later WHERE number <= 10000)
    SELECT fleet, cluster, number, ${columns} FROM rounds, later`);
  // The copies all identify themselves as round 1, so bypass the summation.
  const first = cohortSumsMessage.decode(database.get('SELECT sums FROM rounds')?.[0] as Uint8Array);
  (store as unknown as { readParts(): CohortSums[] }).readParts = () => [first];
  expect(store.closeTotals(NOW_MS)).toEqual([NOW_MS, NOW_MS + 1]);
});

it('migrates a database without the catalogue column', async () => {
  const east = new LocalCohort('east');
  east.publish();
  await follow(east, hasRound(1));
  const { database } = store as unknown as { database: Database };
  for (const column of ['catalogue', 'largest']) database.run(`ALTER TABLE rounds DROP COLUMN ${column}`);
  database.run('DROP TABLE totals');
  database.run('PRAGMA user_version = 1');
  store.close();
  store = ParentStore.open(directory, false);
  east.publish(10);
  await follow(east, hasRound(2));
  expect(store.closeTotals(NOW_MS)).toEqual([NOW_MS]);
  expect(requests()).toEqual([22]);
});

it('reads totals closed before the totals table existed', async () => {
  const east = new LocalCohort('east');
  east.publish();
  await follow(east, hasRound(1));
  store.closeTotals(NOW_MS);
  const { database } = store as unknown as { database: Database };
  database.run('DROP TABLE totals');
  database.run('PRAGMA user_version = 2');
  store.close();
  store = ParentStore.open(directory, false);
  expect(requests()).toEqual([2]);
});
