/**
 * Runs three replicas on one database behind a load balancer. Every two seconds one is killed or paused, while routers
 * contribute and the committee works. The defaults are small; for the full test, run:
 *
 * npm run replica-test -- --routers 300 --rounds 3 --seed 1 --json FILE
 */
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { Agent } from 'node:http';
import { type CoordinatorClient } from '@secagg/coordinator-api/coordinator/coordinator-client';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { forwardRequest, TestProxy } from '@secagg/fixtures/proxy';
import { auditTranscript } from '@secagg/protocol';
import { headerHash } from '@secagg/protocol/internal/core/round/decision';
import { type Bytes, type OpenRound, SecaggError, type Signed } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { headerMessage, receiptMessage, roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { suiteUnderTest } from '@secagg/fixtures/suite';
import { until } from '@secagg/test-support/wait';
import pg from 'pg';
import { CoordinatorFleet } from './support/fleet';
import { HttpMember, HttpRouter, operatorRequest } from './support/parties';
import { TestCoordinator } from './support/test-coordinator';
import { FleetClient } from './support/client';

const number = (name: string, byDefault: number): number => Number(process.env[name] ?? byDefault);
const ROUTERS = number('TEST_REPLICA_ROUTERS', 80);
const ROUNDS = number('TEST_REPLICA_ROUNDS', 1);
const SEED = process.env.TEST_REPLICA_SEED ?? String(Date.now());
/** The period over which contributions are spread, long enough to include several kills. */
const SENDING_MS = number('TEST_REPLICA_SENDING_MS', 7000);
/** Whether to also kill the database occasionally. */
const KILL_DATABASE = process.env.TEST_REPLICA_KILL_DATABASE === '1';
const KILL_EVERY_MS = 2000;
const REPLICAS = 3;
/** A lattice suite has no proofs, and therefore only one opening. */
const MINIMUM = suiteUnderTest() === 'pad' ? { routers: 3, requests: 7 } : undefined;

jest.setTimeout(120_000 + ROUNDS * (SENDING_MS + 120_000));

const server = TestPostgres.start();
if (!server && process.env.TEST_REPLICA_REQUIRED)
  throw new Error('PostgreSQL is not installed, and the replica test requires it');
if (!server) console.error('PostgreSQL is not installed: skipping the replica tests');
const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** Returns a deterministic generator of numbers in [0, 1). */
function seeded(seed: string): () => number {
  let count = 0;
  return () => createHash('sha256').update(`${seed} ${count++}`).digest().readUInt32LE(0) / 2 ** 32;
}

(server ? describe : describe.skip)(`three replicas, ${ROUTERS} routers, seed ${SEED}`, () => {
  const draw = seeded(SEED);
  const connections = new Agent({ keepAlive: true, maxSockets: 256 });
  let fleet: CoordinatorFleet;
  let replicas: TestCoordinator[] = [];
  let balancer: TestProxy;
  /** The number of requests that the load balancer failed with 502. */
  let failed = 0;
  let client: CoordinatorClient;
  let members: HttpMember[];
  let serving: Promise<void>[];
  let kills = 0;
  let pauses = 0;
  let databaseKills = 0;
  let killing = true;
  let killer: Promise<void>;
  const results: object[] = [];

  beforeAll(async () => {
    fleet = new CoordinatorFleet({
      store: server,
      preset: 'recommended-exact',
      ...(MINIMUM && {
        policy: {
          layout: createSignedLayout({ pairs: { models: ['m1'], tasks: ['t1'], maxRequests: 2500, minimum: MINIMUM } }),
        },
      }),
      routers: ROUTERS,
      committee: { size: 4, threshold: 2 },
    });
    // A suspended replica may hold a lock until the others time out.
    fleet.planOutage();
    const config = fleet.config(
      {
        leaseMs: 1000,
        finishedRoundRetentionMs: 600_000,
        timings: { reportGraceMs: 500, answerGraceMs: 2000, proposalTimeoutMs: 120_000, undecidedTimeoutMs: 240_000 },
      },
      { durationMs: 600_000 },
    );
    replicas = await Promise.all(Array.from({ length: REPLICAS }, () => TestCoordinator.spawn(fleet, config)));
    // A minimal load balancer: round robin without health checks, responding with 502 if the replica fails.
    let turn = 0;
    balancer = await TestProxy.start((request) =>
      forwardRequest(request, replicas[turn++ % REPLICAS].origin, connections).catch(() => {
        failed += 1;
        return { status: 502, body: Buffer.from('bad gateway') };
      }),
    );
    client = new FleetClient(fleet, balancer.origin);
    members = fleet.routers.slice(0, 4).map((identity) => new HttpMember(fleet.view, identity));
    serving = members.map((member) => member.serve(() => balancer.origin));
    await until(async () => (await client.currentEpoch()) !== undefined, 60_000);
    killer = (async () => {
      while (killing) {
        await pause(KILL_EVERY_MS);
        const victim = Math.floor(draw() * REPLICAS);
        if (KILL_DATABASE && draw() < 0.2) {
          server?.kill();
          await pause(1000 * draw());
          server?.startAgain();
          databaseKills += 1;
          continue;
        }
        // One time in four, pause the replica instead. It may be holding the journal lock, and resumes where it
        // stopped.
        if (draw() < 0.25) {
          await replicas[victim].suspend(1000 + 3000 * draw());
          pauses += 1;
          continue;
        }
        await replicas[victim].kill();
        kills += 1;
        replicas[victim] = await TestCoordinator.spawn(fleet, config);
      }
    })();
  });
  afterAll(async () => {
    killing = false;
    await killer;
    for (const member of members) member.stop();
    await Promise.all(serving);
    await client.close();
    await balancer.stop();
    connections.destroy();
    for (const replica of replicas) expect(await replica.stop()).toEqual({ code: 0, signal: null });
    server?.stop();
    const file = process.env.TEST_REPLICA_JSON;
    if (file)
      writeFileSync(
        file,
        `${JSON.stringify({ replicas: REPLICAS, routers: ROUTERS, seed: SEED, kills, pauses, database_kills: databaseKills, failed_requests: failed, rounds: results }, null, 2)}\n`,
      );
  });

  const patient = async <T>(act: () => Promise<T>): Promise<T> => {
    for (;;) {
      try {
        return await act();
      } catch (error) {
        if (!(error instanceof SecaggError) || error.code !== 'unavailable') throw error;
        await pause(20 + 80 * draw());
      }
    }
  };
  const query = async (text: string, values: unknown[]): Promise<object[]> => {
    const connection = new pg.Client(fleet.databaseUrl);
    await connection.connect();
    try {
      return (await connection.query<object>(text, values)).rows;
    } finally {
      await connection.end();
    }
  };
  /**
   * Starts a round. Operator requests are single-use, so after a lost response this checks whether the round started
   * before it sends a new request.
   */
  const startRound = async (round: number): Promise<OpenRound> => {
    // Each replica receives a third of the polls, so a round starts only after the replicas have shared them.
    await client
      .startRound(
        fleet.cluster,
        operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster }),
      )
      .catch((error: unknown) => {
        if (!(error instanceof SecaggError) || !['unavailable', 'insufficient_participants'].includes(error.code))
          throw error;
      });
    const open = await patient(() =>
      client.openRound(fleet.cluster, { after: round - 1, router: fleet.routers[0].id, waitMs: 3000 }),
    );
    return open ?? startRound(round);
  };

  it.each(Array.from({ length: ROUNDS }, (_, i) => i + 1))(
    'publishes round %i exactly, without duplicates or lost receipts',
    async (expected) => {
      const killsBefore = kills;
      const started = Date.now();
      const open = await startRound(expected);
      const config = roundConfigMessage.decode(open.announcement.body);
      expect(config).toMatchObject({ v: 5, min_participants_per_group: Math.ceil(0.75 * ROUTERS) });
      const { round } = config;
      expect(round).toBe(expected);
      // Build the view only once, because it verifies every certificate on the roster.
      const { view } = fleet;
      const routers = fleet.routers.map((identity) => new HttpRouter(view, identity));
      const bodies: Bytes[] = [];
      for (const [i, router] of routers.entries()) {
        bodies.push(router.build(open, 1 + (i % 7)));
        // Yield to the event loop, because the members run in this process and need to poll.
        if (i % 20 === 0) await pause(0);
      }
      const requests = routers.reduce((sum, _, i) => sum + 1 + (i % 7), 0);
      // Send one contribution at the very end, so that replicas are killed while the round is collecting.
      const receipts = await Promise.all(
        routers.map(async (router, i): Promise<Signed> => {
          await pause(i === 0 ? SENDING_MS : draw() * SENDING_MS);
          return patient(() => router.send(client, open, bodies[i]));
        }),
      );
      const sent = Date.now();
      await until(
        async () =>
          (await patient(() => client.roundStatus(fleet.cluster, round, { waitMs: 2000 })))?.phase === 'published',
        120_000,
      );
      const published = Date.now();

      const transcript = await patient(() => client.transcript(fleet.cluster, round));
      const audited = auditTranscript(fleet.authority.publicKey, transcript);
      expect(audited.kind === 'opened' && audited.sums.map(({ size }) => size)).toEqual([ROUTERS]);
      const signal = await patient(() => client.signal(fleet.cluster));
      expect(signal?.signal).toMatchObject({
        aggregation_round: round,
        participant_count: ROUTERS,
        reward_signals: { 'm1:t1': { total_samples: requests } },
      });
      expect(signal?.withheld).toContainEqual({ key: 'm1:general', reason: MINIMUM ? 'few_routers' : 'no_samples' });
      const ids = transcript.contributions.map(({ header }) => headerMessage.decode(header.body).router as string);
      expect(ids).toEqual(fleet.routers.map(({ id }) => id as string).sort());
      // Each receipt matches the contribution in the transcript, and any replica returns the same receipt again.
      const hashes = new Map(
        transcript.contributions.map(({ header }) => [headerMessage.decode(header.body).router, headerHash(header)]),
      );
      for (const [i, router] of routers.entries()) {
        const { id } = router.identity;
        expect(receiptMessage.decode(receipts[i].body)).toMatchObject({
          round,
          router: id,
          header_hash: hashes.get(id),
        });
        if (i % 10 === 0) expect(await patient(() => router.send(client, open, bodies[i]))).toEqual(receipts[i]);
      }
      for (const router of routers.slice(0, 3))
        expect((await patient(() => router.settle(client, fleet.cluster, round))).outcome).toBe('included');
      // Each round event was recorded exactly once, regardless of which replica produced it.
      const key = `${fleet.cluster}/${round}`;
      expect(
        await query(
          "SELECT type, count(*)::int AS n FROM journal WHERE round_key = $1 AND type ~ '^(round|presence)-' GROUP BY type ORDER BY type",
          [key],
        ),
      ).toEqual(
        [
          ...(MINIMUM ? ['presence-opened'] : []),
          'round-announced',
          'round-closed',
          'round-proposed',
          'round-published',
        ].map((type) => ({ type, n: 1 })),
      );
      expect(
        await query(
          'SELECT count(*)::int AS rows, count(DISTINCT router)::int AS routers FROM contributions WHERE round_key = $1',
          [key],
        ),
      ).toEqual([{ rows: ROUTERS, routers: ROUTERS }]);
      await until(async () => (await query('SELECT kind FROM tasks', [])).length === 0);
      expect(kills + pauses).toBeGreaterThan(0);
      results.push({
        round,
        kills: kills - killsBefore,
        seconds_to_last_receipt: (sent - started) / 1000,
        seconds_to_published: (published - started) / 1000,
        exact: true,
      });
    },
  );
});
