/** Tests the history behind the coordinator's regression report. The rounds have no noise, so they are deterministic. */
import { type FleetRegressions } from '@secagg/coordinator-api/regressions';
import { RETAINED_ROUNDS } from '@secagg/regressions/track';
import { until } from '@secagg/test-support/wait';
import { CoordinatorFleet, type Store } from '../support/fleet';
import { executeStatement } from '../support/statements';
import { TestCoordinator } from '../support/test-coordinator';
import { buildVector, HttpMember, HttpRouter, operatorRequest } from '../support/parties';

const DAY_MS = 86_400_000;

export function testRegressions(store: Store): void {
  describe('regressions', () => {
    const fleet = new CoordinatorFleet({
      store,
      preset: 'recommended-exact',
      routers: 2,
      committee: { size: 1, threshold: 1 },
    });
    const config = fleet.config();
    const members = fleet.routers.slice(0, 1).map((identity) => new HttpMember(fleet.view, identity));
    let serving: Promise<void>[];
    let running: TestCoordinator;
    let report: FleetRegressions;

    const getReport = ({ client } = running) => client.regressions(fleet.cluster);
    const listProblems = async (reason: string) =>
      (await running.client.overview()).due.filter((problem) => problem.reason === reason).map(({ detail }) => detail);

    async function runRound(round: number, latency: number): Promise<void> {
      const { client } = running;
      const request = operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster });
      const open = await client.startRound(fleet.cluster, request);
      for (const identity of fleet.routers) {
        const router = new HttpRouter(fleet.view, identity);
        await router.send(
          client,
          open,
          router.buildFrom(open, (verified) => buildVector(verified, 1000, latency)),
        );
      }
      await until(
        async () => (await client.roundStatus(fleet.cluster, round, { waitMs: 1000 }))?.phase === 'published',
      );
    }

    async function restart(statements: readonly string[], settings = config): Promise<void> {
      await running.stop();
      for (const statement of statements) await executeStatement(fleet, statement);
      running = await TestCoordinator.start(fleet, settings);
    }

    beforeAll(async () => {
      running = await TestCoordinator.start(fleet, config);
      serving = members.map((member) => member.serve(() => running.origin));
      await running.waitForEpoch();
    });

    afterAll(async () => {
      for (const member of members) member.stop();
      await Promise.all(serving);
      await running.stop();
    });

    it('names a model whose latency rose, on every replica', async () => {
      const replica = fleet.databaseUrl === undefined ? undefined : await TestCoordinator.start(fleet, config);
      try {
        for (let round = 1; round <= 8; round++) await runRound(round, round < 8 ? 1 : 9);
        report = await getReport();
        expect(report.regressions).toMatchObject([{ model: 'm1', measure: 'latency', start: { round: 8 } }]);
        expect(await getReport(replica)).toEqual(report);
      } finally {
        await replica?.stop();
      }
    });

    it('rejects a cluster that is not in the policy', async () => {
      await expect(running.client.regressions('ab'.repeat(32))).rejects.toMatchObject({ code: 'not_found' });
    });

    it('recovers the history from the transcripts after an upgrade', async () => {
      await restart([
        'DROP INDEX finished_round_with_summary',
        'ALTER TABLE finished_rounds DROP COLUMN summary',
        'DROP TABLE regression_checkpoints',
        'DELETE FROM schema_migrations WHERE version = 9',
      ]);
      expect(await getReport()).toEqual(report);
    });

    it('retains the history after the transcripts expire', async () => {
      await restart(['DELETE FROM transcripts']);
      expect(await getReport()).toEqual(report);
    });

    it('lists a round whose transcript expired before the upgrade', async () => {
      await restart(['UPDATE finished_rounds SET summary = NULL WHERE round = 1']);
      expect((await getReport()).unavailable_rounds).toEqual([1]);
      expect(await listProblems('regression_history_incomplete')).toEqual([expect.stringContaining('lacks round 1,')]);
    });

    it('retains a regression that began before the retained rounds', async () => {
      // Copy the degraded round, because 60 more real rounds would take too long.
      const copyRounds = (first: number) =>
        Array.from({ length: RETAINED_ROUNDS / 2 }, (_, i) => first + i)
          .map(
            (round) => `SELECT cluster || '/${round}', cluster, ${round}, phase, contributions, finished_at_ms,
            replace(summary, '"round":8,', '"round":${round},') FROM finished_rounds WHERE round = 8`,
          )
          .join(' UNION ALL ');
      const columns = 'round_key, cluster, round, phase, contributions, finished_at_ms, summary';
      // In the second half, the regression has lasted long enough to become a new level.
      for (const [first, list] of [
        [9, 'regressions'],
        [9 + RETAINED_ROUNDS / 2, 'new_levels'],
      ] as const) {
        await restart([`INSERT INTO finished_rounds (${columns}) ${copyRounds(first)}`]);
        expect((await getReport())[list]).toMatchObject([{ start: { round: 8 }, baseline: expect.closeTo(1) }]);
      }
      expect((await getReport()).rounds[0]).toBe(9);
    });

    it('notes a restore until new rounds have replaced the history', async () => {
      expect(await listProblems('regression_history_incomplete')).toEqual([]);
      // The journal ends with round 8, so the numbering continues with round 109.
      await restart(['INSERT INTO backup_mark (id, assumed_numbers) VALUES (1, 100)']);
      await restart([]);
      expect(await listProblems('regression_history_incomplete')).toEqual([
        expect.stringContaining('before round 109,'),
      ]);
      await restart([
        `UPDATE finished_rounds SET round = 168, round_key = cluster || '/168',
        summary = replace(summary, '"round":68,', '"round":168,') WHERE round = 68`,
      ]);
      expect(await listProblems('regression_history_incomplete')).toEqual([]);
    });

    it.each([
      [6, {}, []],
      [24, { transcriptRetentionMs: 120 * DAY_MS }, []],
      [24, {}, ['`transcriptRetentionMs` covers only 30']],
      [6, { recordRetentionMs: 7 * DAY_MS }, ['`recordRetentionMs` covers only 28']],
    ])('checks the retention for rounds every %i hours with %j', async (hours, settings, details) => {
      await restart([], fleet.config(settings, { trigger: { kind: 'interval', everyMs: hours * 3_600_000 } }));
      expect(await listProblems('retention_too_short')).toEqual(
        details.map((detail) => expect.stringContaining(detail)),
      );
    });
  });
}
