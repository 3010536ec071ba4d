/** Tests that a change made through one replica is immediately visible at the other. */
import { TestPostgres } from '@secagg/fixtures/postgres';
import { verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { verifyDecisionProof } from '@secagg/protocol/internal/accountability/proofs/decision-proof';
import { type OpenRound, SecaggError } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { decisionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { until } from '@secagg/test-support/wait';
import pg from 'pg';
import { request } from 'undici';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';
import { HttpMember, HttpRouter, operatorRequest } from './support/parties';
import { type FleetClient } from './support/client';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the replica tests');
const getErrorCode = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'accepted',
    (error: unknown) => (error instanceof SecaggError ? error.code : String(error)),
  );

(server ? describe : describe.skip)('two replicas', () => {
  let fleet: CoordinatorFleet;
  let one: TestCoordinator;
  let two: TestCoordinator;
  let members: HttpMember[];
  let serving: Promise<void>[];

  beforeAll(async () => {
    fleet = new CoordinatorFleet({
      store: server,
      preset: 'recommended-exact',
      routers: 5,
      committee: { size: 4, threshold: 2 },
    });
    const config = fleet.config(
      { finishedRoundRetentionMs: 0 },
      { maxParticipants: 4, trigger: { kind: 'waiting', routers: 4, atMostEveryMs: 500 } },
    );
    [one, two] = await Promise.all([TestCoordinator.start(fleet, config), TestCoordinator.start(fleet, config)]);
    // Members alternate between the replicas on every poll.
    let turn = 0;
    members = fleet.routers.slice(0, 4).map((identity) => new HttpMember(fleet.view, identity));
    serving = members.map((member) => member.serve(() => [one, two][turn++ % 2].origin));
    await Promise.all([one.waitForEpoch(), two.waitForEpoch()]);
  });
  afterAll(async () => {
    for (const member of members) member.stop();
    await Promise.all(serving);
    await Promise.all([one.stop(), two.stop()]);
    server?.stop();
  });

  const contributeTo = async (open: OpenRound, at: readonly TestCoordinator[]): Promise<void> => {
    await Promise.all(
      at.map(async ({ client }, i) => {
        const router = new HttpRouter(fleet.view, fleet.routers[i]);
        await router.send(client, open, router.build(open, 2));
      }),
    );
  };
  const gauge = async (client: FleetClient, name: string): Promise<string | undefined> => {
    const text = await client.readMetrics();
    return new RegExp(`^${name}\\{cluster="${fleet.cluster}"\\} (.*)$`, 'm').exec(text)?.[1];
  };
  const getRoundNumber = (open: OpenRound): number => roundConfigMessage.decode(open.announcement.body).round;

  it('starts one round when the replicas together have enough waiting routers', async () => {
    const waiting = [one, two, one, two].map(({ client }, i) =>
      client.openRound(fleet.cluster, { after: 0, router: fleet.routers[i].id, waitMs: 20_000 }),
    );
    const opens = (await Promise.all(waiting)) as OpenRound[];
    expect(opens.map(getRoundNumber)).toEqual([1, 1, 1, 1]);
    expect(opens.slice(1)).toEqual([opens[0], opens[0], opens[0]]);
    await contributeTo(opens[0], [one, two, two, one]);
    for (const { client } of [two, one]) {
      await until(async () => (await client.roundStatus(fleet.cluster, 1, { waitMs: 1000 }))?.phase === 'published');
      expect((await client.signal(fleet.cluster))?.signal).toMatchObject({
        aggregation_round: 1,
        reward_signals: { 'm1:t1': { total_samples: 8 } },
      });
      expect((await client.transcript(fleet.cluster, 1)).contributions).toHaveLength(4);
      await until(async () => (await gauge(client, 'secure_agg_participants')) === '4');
      expect(await gauge(client, 'federation_participation_rate')).toBe('1');
      const proof = decisionProofMessage.encode(await client.decision(fleet.cluster, 1));
      expect(verifyDecisionProof(fleet.authority.publicKey, proof).decision.body).toMatchObject({
        kind: 'ready',
        round: 1,
      });
      expect(await client.inclusion(fleet.cluster, 1, fleet.routers[3].id)).toMatchObject({
        router: fleet.routers[3].id,
      });
    }
  });

  it('reports the same active routers and members at both replicas', async () => {
    const counts = async ({ client }: TestCoordinator): Promise<string> => {
      const text = await client.readMetrics();
      return ['federation_nodes_active', 'federation_committee_answering']
        .map((name) => new RegExp(`^${name} (.*)$`, 'm').exec(text)?.[1])
        .join();
    };
    await until(async () => (await Promise.all([one, two].map(counts))).every((each) => each === '4,4'));
  });

  it("accepts only one of a router's two conflicting contributions", async () => {
    const open = await one.client.startRound(
      fleet.cluster,
      operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster }),
    );
    const [first, second] = [
      new HttpRouter(fleet.view, fleet.routers[4]),
      new HttpRouter(fleet.view, fleet.routers[4]),
    ];
    const outcomes = await Promise.all([
      getErrorCode(first.send(one.client, open, first.build(open, 1))),
      getErrorCode(second.send(two.client, open, second.build(open, 1))),
    ]);
    expect(outcomes.sort()).toEqual(['accepted', 'duplicate']);
    // The replica that rejected the second contribution stores the evidence once, and both replicas serve it.
    await until(async () => (await one.client.evidenceList()).length > 0);
    const kept = await two.client.evidenceList();
    expect(kept).toMatchObject([
      { kind: 'two-contributions', party: fleet.routers[4].id, round: getRoundNumber(open), excluded: false },
    ]);
    expect(await one.client.evidenceList()).toEqual(kept);
    const evidence = await two.client.evidence(kept[0].id);
    expect(verifyEvidence(fleet.authority.publicKey, evidence)).toMatchObject({
      kind: 'two-contributions',
      party: fleet.routers[4].id,
    });
    await Promise.all([one.client.sendEvidence(evidence), two.client.sendEvidence(evidence)]);
    expect(await two.client.evidenceList()).toEqual(kept);
    // The round's capacity is also enforced across both replicas.
    const others = fleet.routers.slice(0, 4).map((identity) => new HttpRouter(fleet.view, identity));
    const sent = await Promise.all(
      others.map((router, i) => getErrorCode(router.send([one, two][i % 2].client, open, router.build(open, 1)))),
    );
    expect(sent.filter((outcome) => outcome === 'accepted')).toHaveLength(3);
    // A rejected contribution finds the round either full or already closed.
    for (const outcome of sent) expect(['accepted', 'round_full', 'stale_round']).toContain(outcome);
    const round = getRoundNumber(open);
    await until(
      async () => (await two.client.roundStatus(fleet.cluster, round, { waitMs: 1000 }))?.phase === 'published',
    );
  });

  it('releases a finished round and its stored data on both replicas', async () => {
    await until(async () =>
      (await Promise.all([one.client.signal(fleet.cluster), two.client.signal(fleet.cluster)])).every(
        (signal) => signal !== undefined,
      ),
    );
    await Promise.all([one.service.applyRetention(), two.service.applyRetention()]);
    for (const { client } of [one, two])
      expect(await getErrorCode(client.contribute(fleet.cluster, 1, new Uint8Array(10)))).toBe('stale_round');
    const connection = new pg.Client(fleet.databaseUrl);
    await connection.connect();
    const left = async () =>
      (
        await connection.query<{ n: number }>(
          "SELECT (SELECT count(*) FROM contributions WHERE round_key LIKE '%/1')::int + (SELECT count(*) FROM partial_sums WHERE round_key LIKE '%/1')::int AS n",
        )
      ).rows[0].n;
    await until(async () => (await left()) === 0);
    expect(
      (await connection.query("SELECT 1 FROM journal WHERE round_key LIKE '%/1' AND round_key NOT LIKE 'epoch/%'"))
        .rows,
    ).toEqual([]);
    await connection.end();
    expect((await two.client.transcript(fleet.cluster, 1)).contributions).toHaveLength(4);
  });

  it('ends a session at both replicas after a logout at one', async () => {
    const login = await request(`${one.origin}/v1/session/signed`, {
      method: 'POST',
      headers: { 'content-type': 'application/cbor' },
      body: signedMessage.encode(operatorRequest(fleet, fleet.operator, { action: 'log-in' })),
    });
    const headers = { cookie: String(login.headers['set-cookie']).split(';')[0] };
    const read = async ({ origin }: TestCoordinator): Promise<number> => {
      const { statusCode, body } = await request(`${origin}/v1/clusters/${fleet.cluster}/routers`, { headers });
      await body.dump();
      return statusCode;
    };
    expect([await read(one), await read(two)]).toEqual([200, 200]);
    expect((await request(`${two.origin}/v1/session`, { method: 'DELETE', headers })).statusCode).toBe(204);
    expect([await read(one), await read(two)]).toEqual([401, 401]);
  });

  it('serves new documents from the other replica immediately', async () => {
    const newer = fleet.sign();
    await one.client.putFleet(newer);
    expect(await two.client.fleet()).toEqual(newer);
  });
});
