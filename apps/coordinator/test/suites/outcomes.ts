/** Tests how rounds end if routers or members are missing. */
import { settleAborted } from '@secagg/protocol/internal/core/router/settle';
import { SecaggError, transcriptMessage } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { until } from '@secagg/test-support/wait';
import { CoordinatorFleet, type Store } from '../support/fleet';
import { holdRounds } from '../support/held-rounds';
import { TestCoordinator } from '../support/test-coordinator';
import { HttpMember, HttpRouter, operatorRequest } from '../support/parties';

const getErrorCode = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'accepted',
    (error: unknown) => (error instanceof SecaggError ? error.code : String(error)),
  );

export function testOutcomes(store: Store): void {
  describe('round outcomes', () => {
    const fleet = new CoordinatorFleet({
      store,
      preset: 'recommended-exact',
      routers: 4,
      committee: { size: 4, threshold: 2 },
      minParticipants: 3,
    });
    const timings = { reportGraceMs: 100, answerGraceMs: 300, proposalTimeoutMs: 60_000, undecidedTimeoutMs: 120_000 };
    let running: TestCoordinator;
    const members = fleet.routers.slice(0, 4).map((identity) => new HttpMember(fleet.view, identity));
    let serving: Promise<void>[];

    async function start(changes: Partial<typeof timings> = {}): Promise<void> {
      const config = fleet.config({ timings: { ...timings, ...changes } }, { trigger: { kind: 'manual' } });
      running = await TestCoordinator.start(fleet, config);
    }

    beforeAll(async () => {
      await start();
      serving = members.map((member) => member.serve(() => running.origin));
      await running.waitForEpoch();
    });
    afterAll(async () => {
      for (const member of members) member.stop();
      await Promise.all(serving);
      await running.stop();
    });
    afterEach(() => members.forEach((member) => member.ignores.clear()));

    /** Starts a round in which the given number of routers contribute. */
    async function collect(routers: number) {
      const { client } = running;
      const open = await client.startRound(
        fleet.cluster,
        operatorRequest(fleet, fleet.operator, {
          action: 'start-round',
          cluster: fleet.cluster,
          // A round with too few participants closes only at its deadline.
          overrides: routers >= 3 ? { max_participants: routers, duration_ms: 3_600_000 } : { duration_ms: 2000 },
        }),
      );
      const { round: number } = roundConfigMessage.decode(open.announcement.body);
      const parties = fleet.routers.slice(0, routers).map((identity) => new HttpRouter(fleet.view, identity));
      for (const router of parties) await router.send(client, open, router.build(open, 3));
      return { number, parties };
    }

    async function round(routers: number) {
      const { number, parties } = await holdRounds(() => collect(routers));
      const status = await running.client.roundStatus(fleet.cluster, number, { waitMs: 20_000 });
      return { number, status, parties };
    }

    it('closes immediately when the round is full', async () => {
      // The round's deadline is an hour away.
      expect((await round(4)).status?.phase).toBe('published');
    });

    it('does not report a pending outcome as missing when it stops', async () => {
      for (const member of members) member.ignores.add('attest');
      const { number } = await round(4);
      const { client } = running;
      const polled = getErrorCode(client.outcome(fleet.cluster, number, { waitMs: 50_000 }));
      // The coordinator holds this later poll for a moment, by which time it also holds the first.
      await client.outcome(fleet.cluster, number, { waitMs: 200 });
      await running.stop();
      await start();
      expect(await polled).toBe('unavailable');
    });

    it('notes that a published round lacks a router', async () => {
      const { number } = await round(3);
      const findNote = async () =>
        (await running.client.overview()).due.find(({ reason }) => reason === 'round_lacks_routers');
      await until(async () => (await findNote()) !== undefined);
      expect((await findNote())?.detail).toMatch(new RegExp(`^round ${number} lacks 1 router`));
    });

    it('aborts with a verifiable decision if there are too few participants', async () => {
      const { number, status, parties } = await round(2);
      expect(status).toMatchObject({ phase: 'aborted', contributions: 2 });
      const [router] = parties;
      if (!status?.decision) throw new Error('no decision');
      router.commit(settleAborted(router.state, `${fleet.cluster}/${number}`, status.decision, Date.now()));
      expect(router.state.participations.get(`${fleet.cluster}/${number}`)?.outcome).toBe('aborted');
      const transcript = await running.client.transcript(fleet.cluster, number);
      expect(transcript.contributions).toEqual([]);
      expect(transcriptMessage.encode(transcript).length).toBeGreaterThan(0);
      // The coordinator counts a round only after it has stored the transcript.
      const series = 'secure_agg_failures_total{reason="insufficient_participants"} 1';
      await until(async () => (await running.client.readMetrics()).includes(series));
    });

    it('publishes the exact sum if a member never answers', async () => {
      members[0].ignores.add('answer');
      const { number, status } = await round(4);
      expect(status?.phase).toBe('published');
      expect((await running.client.signal(fleet.cluster))?.signal).toMatchObject({
        aggregation_round: number,
        reward_signals: { 'm1:t1': { total_samples: 12 } },
      });
    });

    it('publishes the round if a member is completely absent', async () => {
      for (const kind of ['report', 'vote', 'answer'] as const) members[2].ignores.add(kind);
      expect((await round(4)).status?.phase).toBe('published');
    });

    it('ends undecided, without a transcript, if there is no quorum', async () => {
      // Only this round gets a short timeout, because the others must reach a decision.
      await running.stop();
      await start({ undecidedTimeoutMs: 4000 });
      for (const member of members.slice(0, 2)) for (const kind of ['vote', 'abort'] as const) member.ignores.add(kind);
      const { number, status } = await round(4);
      expect(status?.phase).toBe('undecided');
      expect(await getErrorCode(running.client.transcript(fleet.cluster, number))).toBe('no_decision');
      expect((await running.client.signal(fleet.cluster))?.signal.aggregation_round).toBeLessThan(number);
    });

    it('rejects a round that violates the policy without consuming the nonce', async () => {
      const grouped = operatorRequest(fleet, fleet.operator, {
        action: 'start-round',
        cluster: fleet.cluster,
        overrides: { groups: 2 },
      });
      expect(await getErrorCode(running.client.startRound(fleet.cluster, grouped))).toBe('policy');
      expect(await getErrorCode(running.client.startRound(fleet.cluster, grouped))).toBe('policy');
    });

    it.each([
      ['/v1/nothing', 404, 'not_found'],
      ['/v1/clusters/xyz/rounds/open?router=router-0', 422, 'invalid'],
      [`/v1/clusters/${'ab'.repeat(16)}/rounds/latest`, 404, 'no_round'],
      [`/v1/clusters/${'ab'.repeat(16)}/signal`, 404, 'not_found'],
      [`/v1/clusters/${'ab'.repeat(16)}/rounds/1`, 404, 'no_round'],
      [`/v1/clusters/${'ab'.repeat(16)}/rounds/0`, 422, 'invalid'],
      [`/v1/clusters/${'ab'.repeat(16)}/rounds/1e3`, 422, 'invalid'],
      [`/v1/clusters/${'ab'.repeat(16)}/rounds/1/transcript`, 404, 'no_round'],
      ['/v1/committee/work', 422, 'invalid'],
      ['/v1/committee/work?member=router-0&wait_ms=-1', 422, 'invalid'],
      ['/v1/clusters/%E0%A4%A/rounds/latest', 400, 'malformed'],
    ])('responds to %s with %i %s', async (path, status, code) => {
      const reply = await running.client.read(path);
      expect([
        reply.status,
        reply.headers.get('content-type'),
        ((await reply.json()) as { code: string }).code,
      ]).toEqual([status, 'application/problem+json', code]);
    });

    it('serves health, readiness and OpenAPI endpoints', async () => {
      const get = async (path: string) => (await running.client.read(path)).json();
      expect(await get('/healthz')).toEqual({ status: 'ok' });
      expect(await get('/readyz')).toMatchObject({ status: 'ready', epoch: 1, documents: { policy: 1, roster: 1 } });
      expect(Object.keys(((await get('/openapi.json')) as { paths: object }).paths)).toContain(
        '/v1/clusters/{cluster}/rounds/{round}/contributions',
      );
    });
  });
}
