/** Tests the details of a round, while it is in memory and after retention has removed it. The tests run in order. */
import { type RoundDetails } from '@secagg/coordinator-api/coordinator/round-details';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { until } from '@secagg/test-support/wait';
import { request } from 'undici';
import { CoordinatorFleet, type Store } from '../support/fleet';
import { holdRounds } from '../support/held-rounds';
import { HttpMember, HttpRouter, operatorRequest } from '../support/parties';
import { type Caller, getKeys, signWith } from '../support/readers';
import { executeStatement } from '../support/statements';
import { TestCoordinator } from '../support/test-coordinator';

const toParties = (...indexes: number[]): object => ({
  count: indexes.length,
  names: indexes.map((index) => `router-${index}`),
});

export function testRoundDetails(store: Store): void {
  describe('the details of a round', () => {
    const fleet = new CoordinatorFleet({ store, routers: 5, committee: { size: 4, threshold: 2 }, minParticipants: 4 });
    const members = fleet.routers.slice(0, 4).map((identity) => new HttpMember(fleet.view, identity));
    const timings = { reportGraceMs: 100, answerGraceMs: 300, proposalTimeoutMs: 60_000, undecidedTimeoutMs: 120_000 };
    const operator = signWith(getKeys(fleet, fleet.operator));
    let running: TestCoordinator;
    let serving: Promise<void>[];

    async function restart(settings: object = {}): Promise<void> {
      await running?.stop();
      running = await TestCoordinator.start(fleet, fleet.config({ timings, ...settings }));
    }

    async function read(round: number, caller: Caller = operator): Promise<RoundDetails> {
      const target = `/v1/clusters/${fleet.cluster}/rounds/${round}/details`;
      const { body } = await request(running.origin + target, { headers: caller(target) });
      return (await body.json()) as RoundDetails;
    }

    async function runRound(routers: number): Promise<number> {
      const { client } = running;
      const round = await holdRounds(async () => {
        // A round with too few participants closes only at its deadline.
        const overrides = routers >= 4 ? { max_participants: routers } : { duration_ms: 2000 };
        const start = { action: 'start-round', cluster: fleet.cluster, overrides } as const;
        const open = await client.startRound(fleet.cluster, operatorRequest(fleet, fleet.operator, start));
        for (const identity of fleet.routers.slice(0, routers)) {
          const router = new HttpRouter(fleet.view, identity);
          await router.send(client, open, router.build(open, 3));
        }
        return roundConfigMessage.decode(open.announcement.body).round;
      });
      await until(async () => (await read(round)).finished_at !== null);
      return round;
    }

    beforeAll(async () => {
      await restart();
      serving = members.map((member) => member.serve(() => running.origin));
      await running.waitForEpoch();
    });
    afterAll(async () => {
      for (const member of members) member.stop();
      await Promise.all(serving);
      await running.stop();
    });

    it('names the missing routers of an aborted round, and the minimum', async () => {
      expect(await read(await runRound(2))).toMatchObject({
        phase: 'aborted',
        advice: { reason: 'insufficient_participants' },
        has_transcript: true,
        participation: { needed: 4, contributed: toParties(0, 1), missing: toParties(2, 3, 4), excluded: [] },
      });
    });

    it('names the members that attest after the record is written', async () => {
      for (const member of members) member.ignores.add('attest');
      const round = await runRound(4);
      expect((await read(round)).participation).toMatchObject({ attested: toParties(), attestations_needed: 2 });
      for (const member of members) member.ignores.clear();
      await until(async () => (await read(round)).participation?.attested.names?.length === 2);
    });

    it('names the members that did not vote in an undecided round', async () => {
      await restart({ timings: { ...timings, undecidedTimeoutMs: 2000 } });
      for (const member of members) for (const kind of ['vote', 'abort'] as const) member.ignores.add(kind);
      expect(await read(await runRound(4))).toMatchObject({
        phase: 'undecided',
        advice: { reason: 'undecided' },
        has_transcript: false,
        participation: { contributed: toParties(0, 1, 2, 3), unresponsive: toParties(0, 1, 2, 3) },
      });
    });

    it('remain the same after the rounds have left the journal', async () => {
      const readAll = (): Promise<RoundDetails[]> => Promise.all([1, 2, 3].map((round) => read(round)));
      const before = await readAll();
      await restart({ finishedRoundRetentionMs: 0 });
      await running.service.applyRetention();
      await restart();
      expect(await readAll()).toEqual(before.map((details) => ({ ...details, has_progress: false })));
    });

    it('show a member the counts, but no names', async () => {
      for (const round of [1, 2, 3])
        expect(JSON.stringify(await read(round, signWith(getKeys(fleet, fleet.routers[0]))))).not.toContain('router-');
      const { participation } = await read(1, signWith(getKeys(fleet, fleet.routers[0])));
      expect(participation?.missing).toEqual({ count: 3, names: null });
    });

    it('report that a transcript has expired', async () => {
      await restart({ finishedRoundRetentionMs: 0, transcriptRetentionMs: 0 });
      await running.service.applyRetention();
      expect(await read(2)).toMatchObject({ has_transcript: false, participation: { attested: { count: 2 } } });
    });

    it('lack the parties of a round that an earlier release stored', async () => {
      await running.stop();
      for (const column of ['participation', 'attestations'])
        await executeStatement(fleet, `ALTER TABLE finished_rounds DROP COLUMN ${column}`);
      await executeStatement(fleet, 'DELETE FROM schema_migrations WHERE version = 13');
      running = await TestCoordinator.start(fleet, fleet.config());
      expect(await read(2)).toMatchObject({ phase: 'published', contributions: 4, participation: null });
    });

    it('do not describe another round if the round does not exist', async () =>
      expect(await read(4)).toMatchObject({ code: 'no_round' }));
  });
}
