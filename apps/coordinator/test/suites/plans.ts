/**
 * Tests plans that violate the fleet policy, both at process startup and when a running coordinator receives a new
 * policy.
 */
import { type ClusterPolicy, createClusterHash } from '@secagg/schema';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { type coordinatorReasons } from '@secagg/schema/internal/readiness';
import { until } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { toStartupFault } from '@secagg/host/faults';
import { CoordinatorFleet, type Store } from '../support/fleet';
import { checkConfig, TestCoordinator } from '../support/test-coordinator';
import { operatorRequest } from '../support/parties';

const recommended = { routers: 3, committee: { size: 1, threshold: 1 } };
/** With periods, the coordinator raises a plan's minimum instead of reporting a conflict. */
const options = { ...recommended, preset: 'basic' } as const;
const policy = { min_participants_per_group: 3, min_assumed_colluders: 1, max_round_rho_units: 2 ** 35 };
/** Starts the service in this process, and returns the exit status and message that main.ts would produce. */
async function tryConfig(fleet: CoordinatorFleet, config: object): Promise<string> {
  try {
    await (await TestCoordinator.start(fleet, config)).stop();
    return 'it has started';
  } catch (error) {
    const { exitCode, message } = toStartupFault(error);
    return `exit ${exitCode}: ${message}`;
  }
}

const tryStart = (fleet: CoordinatorFleet, plan: object): Promise<string> => tryConfig(fleet, fleet.config({}, plan));

export function testPlans(store: Store): void {
  it.each<[string, object, RegExp]>([
    [
      'minParticipantsPerGroup',
      { minParticipantsPerGroup: 2 },
      /clusters\.0\.minParticipantsPerGroup: 2: .*version 1.* at least 3/,
    ],
    ['noise', { privacy: { rho: 'unsafe-none' } }, /clusters\.0\.privacy\.rho: unsafe-none: .*without noise/],
  ])('exits with 78 for invalid %s, as does --check-config', async (field, plan, text) => {
    const fleet = new CoordinatorFleet({
      store,
      ...(field === 'minParticipantsPerGroup' ? options : recommended),
      policy,
    });
    const config = { minParticipantsPerGroup: 3, privacy: { epsilon: 0.5 }, ...plan };
    const output = await tryStart(fleet, config);
    expect(output).toMatch(/^exit 78: /);
    expect(output).toMatch(text);
    const checked = checkConfig(fleet, fleet.config({}, config));
    expect(checked).toMatch(/^exit 78: /);
    expect(checked).toMatch(text);
  });

  it("starts with a plan whose epsilon exceeds the policy's limit", async () => {
    const fleet = new CoordinatorFleet({ store, ...recommended, policy });
    expect(await tryStart(fleet, { minParticipantsPerGroup: 3, privacy: { epsilon: 3 } })).toBe('it has started');
  });

  it('checks the stored policy at startup and lists every violation', async () => {
    const fleet = new CoordinatorFleet({ store, ...options, policy });
    const fits = { minParticipantsPerGroup: 3, privacy: { epsilon: 0.2 } };
    expect(await tryStart(fleet, fits)).toBe('it has started');
    const { policyFile: _, rosterFile: __, ...config } = fleet.config({}, { ...fits, privacy: { epsilon: 5 } });
    const clusters = config.clusters as object[];
    const output = await tryConfig(fleet, {
      ...config,
      clusters: [{ ...clusters[0], privacy: { epsilon: 1, deltaInverse: 10 }, minParticipantsPerGroup: 1 }],
    });
    expect(output).toMatch(/^exit 78: /);
    expect(output).toContain('clusters.0.minParticipantsPerGroup: 1');
    expect(output).toContain('clusters.0.privacy.deltaInverse: 10');
  });

  it('keeps the previous policy if startup rejects a newer one', async () => {
    const fleet = new CoordinatorFleet({ store, ...options });
    const plan = { minParticipantsPerGroup: 2 };
    const { documents } = fleet;
    expect(await tryStart(fleet, plan)).toBe('it has started');
    fleet.sign([], { min_participants_per_group: 3 });
    fleet.writeDocuments();
    expect(await tryStart(fleet, plan)).toMatch(/^exit 78: .*clusters\.0\.minParticipantsPerGroup: 2/);
    fleet.documents = documents;
    fleet.writeDocuments();
    expect(await tryStart(fleet, plan)).toBe('it has started');
  });

  it('becomes unready while a new policy conflicts with the plan', async () => {
    const fleet = new CoordinatorFleet({ store, ...options });
    const lines: { msg: string; reasons?: string[] }[] = [];
    const logger = pino(
      { level: 'info' },
      { write: (line: string) => void lines.push(JSON.parse(line) as (typeof lines)[0]) },
    );
    const running = await TestCoordinator.start(fleet, fleet.config({ autoEpochs: true }), { logger });
    const readiness = async () => {
      const reply = await fetch(`${running.origin}/readyz`);
      return { code: reply.status, body: (await reply.json()) as { reasons?: { reason: string; detail: string }[] } };
    };
    const metric = async () =>
      [...(await running.client.readMetrics()).matchAll(/^secure_agg_not_ready\{reason="(\w+)"\} 1$/gm)].map(
        ([, reason]) => reason,
      );
    const startRound = () =>
      running.client
        .startRound(
          fleet.cluster,
          operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster }),
        )
        .then(
          () => 'started',
          (error: Error) => error.message,
        );
    try {
      running.startCommittee(1);
      await running.waitForEpoch();
      expect(await readiness()).toMatchObject({ code: 200 });
      expect(await metric()).toEqual([]);

      await running.client.putFleet(fleet.sign([], { min_participants_per_group: 3 }));
      const { code, body } = await readiness();
      expect(code).toBe(503);
      expect(body.reasons?.map(({ reason }) => reason)).toEqual(['plan_conflict']);
      const text = 'minParticipantsPerGroup: 2: the policy (version 2) requires at least 3';
      expect(body.reasons?.[0].detail).toContain(text);
      expect(await startRound()).toContain(text);
      expect(await metric()).toEqual(['plan_conflict']);
      await readiness();
      expect(lines.filter(({ msg }) => msg === 'not ready')).toMatchObject([{ reasons: ['plan_conflict'] }]);
      const budget = (await (await fetch(`${running.origin}/v1/clusters/${fleet.cluster}/budget`)).json()) as object;
      expect(budget).toMatchObject({ warnings: expect.arrayContaining([text]) as unknown });
      expect((await fetch(`${running.origin}/readyz/store`)).status).toBe(200);

      await running.client.putFleet(fleet.sign());
      expect(await readiness()).toMatchObject({ code: 200 });
      await until(async () => (await startRound()) === 'started');
    } finally {
      await running.stop();
    }
  });

  describe.each<[string, Partial<ClusterPolicy>]>([
    ['plan_conflict', { min_participants_per_group: 3 }],
    ['members_unknown', { members: ['absent', 'router-0', 'router-1'].map((id) => partyId.parse(id)) }],
    ['cluster_unknown', { cluster: createClusterHash('renamed', 'a-salt-for-tests-only') }],
  ])('when one of two clusters has the problem %s', (reason, change) => {
    it('reports only that cluster as blocked', async () => {
      const other = createClusterHash('other', 'a-salt-for-tests-only');
      const fleet = new CoordinatorFleet({ store, ...options, otherClusters: [other] });
      const { cluster } = fleet;
      const [plan] = fleet.config().clusters as object[];
      const running = await TestCoordinator.start(
        fleet,
        fleet.config({ clusters: [plan, { ...plan, cluster: other }] }),
      );
      try {
        running.startCommittee(1);
        await running.waitForEpoch();
        const { committee, clusters } = fleet.view.policy;
        const changed = clusters
          .map((terms) => (terms.cluster === other ? { ...terms, ...change } : terms))
          .sort((a, b) => a.cluster.localeCompare(b.cluster));
        await running.client.putFleet(fleet.signDocuments({ ...fleet.terms.fleet, committee, clusters: changed }));
        await running.client.startRound(
          cluster,
          operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster }),
        );
        const metrics = await running.client.readMetrics();
        expect(
          metrics
            .split('\n')
            .filter((line) => /^(federation_results_blocked|secure_agg_not_ready).* 1$/.test(line))
            .sort(),
        ).toEqual([
          `federation_results_blocked{cluster="${change.cluster ?? other}"} 1`,
          `secure_agg_not_ready{reason="${reason}"} 1`,
        ]);
      } finally {
        await running.stop();
      }
    });
  });

  it('becomes unready if its own certificate is revoked', async () => {
    const fleet = new CoordinatorFleet({ store, ...recommended });
    const running = await TestCoordinator.start(fleet);
    try {
      await running.client.putFleet(fleet.sign([1]));
      const reply = await fetch(`${running.origin}/readyz`);
      expect(reply.status).toBe(503);
      const { reasons } = (await reply.json()) as { reasons: { reason: (typeof coordinatorReasons)[number] }[] };
      expect(reasons.map(({ reason }) => reason)).toEqual(['certificate_revoked']);
    } finally {
      await running.stop();
    }
  });
}
