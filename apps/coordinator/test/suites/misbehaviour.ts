/**
 * Tests that the coordinator stores and serves evidence of conflicting signed messages, enforces the policy's
 * exclusions, and retains both across a crash.
 */
import { type CoordinatorClient } from '@secagg/coordinator-api/coordinator/coordinator-client';
import { generateIdentityKey, signMessage } from '@secagg/crypto';
import { verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { type Identity, signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type Vote } from '@secagg/schema';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { reportMessage, voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { random } from '@secagg/test-support/random';
import { until } from '@secagg/test-support/wait';
import { CoordinatorFleet, type Store } from '../support/fleet';
import { HttpMember, HttpRouter, operatorRequest } from '../support/parties';
import { TestCoordinator } from '../support/test-coordinator';

/** A member that follows each report and vote with a conflicting one. */
class EquivocatingMember extends HttpMember {
  readonly refused: string[] = [];

  addConflictingMessages(client: CoordinatorClient): CoordinatorClient {
    const secret = () => [...this.state.seats.values()].at(-1)?.secrets?.voteSecret as Uint8Array;
    const again = async (send: () => Promise<void>) =>
      send().catch((error: { code: string }) => void this.refused.push(error.code));
    return new Proxy(client, {
      get: (target, name) => {
        if (name === 'sendReport') {
          return async (...[cluster, round, signed]: Parameters<CoordinatorClient['sendReport']>) => {
            await target.sendReport(cluster, round, signed);
            const report = reportMessage.decode(signed.body);
            await again(() =>
              target.sendReport(
                cluster,
                round,
                signDocument(
                  reportMessage,
                  'test-fleet',
                  { ...report, usable: new Uint8Array(report.usable.length) },
                  secret(),
                ),
              ),
            );
          };
        }
        if (name === 'sendVote') {
          return async (...[cluster, round, vote]: Parameters<CoordinatorClient['sendVote']>) => {
            await target.sendVote(cluster, round, vote);
            const {
              groups: _groups,
              reports_hash: _hash,
              ...inRound
            } = voteBodyMessage.decode(vote.body) as Extract<
              ReturnType<typeof voteBodyMessage.decode>,
              { kind: 'ready' }
            >;
            const body = voteBodyMessage.encode({ ...inRound, kind: 'abort', reason: 'policy' });
            const other: Vote = {
              body,
              member: vote.member,
              signature: signMessage(secret(), { type: voteBodyMessage.type, fleet: 'test-fleet' }, body),
            };
            await again(() => target.sendVote(cluster, round, other));
          };
        }
        const value: unknown = Reflect.get(target, name);
        return typeof value === 'function' ? value.bind(target) : value;
      },
    });
  }

  protected override handle(
    client: CoordinatorClient,
    item: WorkItem,
    certificates: readonly Uint8Array[],
  ): Promise<void> {
    return super.handle(this.addConflictingMessages(client), item, certificates);
  }
}

export function testMisbehaviour(store: Store): void {
  it('stores conflicting messages as evidence and excludes the offenders', async () => {
    const fleet = new CoordinatorFleet({
      store,
      routers: 6,
      committee: { size: 4, threshold: 2 },
      candidates: 5,
      fleetPolicy: { misbehaviour: 'exclude' },
    });
    let coordinator = await TestCoordinator.spawn(fleet, fleet.config({ autoEpochs: false }));
    const origin = () => coordinator.origin;
    const members = fleet.routers
      .slice(0, 5)
      .map((identity, i) =>
        i === 0 ? new EquivocatingMember(fleet.view, identity) : new HttpMember(fleet.view, identity),
      );
    // This makes the malicious member's vote necessary for the quorum.
    members[3].ignores.add('vote');
    // Start only four candidates, so that the malicious member is sure to get a seat.
    const serving = members.slice(0, 4).map((member) => member.serve(origin));
    try {
      await coordinator.client.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }));
      await until(async () => (await coordinator.client.currentEpoch()) !== undefined);
      const open = await coordinator.client.startRound(
        fleet.cluster,
        operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster }),
      );
      const routers = fleet.routers.map((identity) => new HttpRouter(fleet.view, identity));
      for (const router of routers.slice(1)) await router.send(coordinator.client, open, router.build(open, 1));
      // A router that has lost its state sends a second contribution.
      const forgetful = new HttpRouter(fleet.view, fleet.routers[5]);
      await expect(forgetful.send(coordinator.client, open, forgetful.build(open, 2))).rejects.toMatchObject({
        code: 'duplicate',
      });
      // Fill the round only now, so that the router's evidence precedes the member's.
      await until(async () => (await coordinator.client.evidenceList()).length === 1);
      await routers[0].send(coordinator.client, open, routers[0].build(open, 1));
      await until(async () => (await coordinator.client.roundStatus(fleet.cluster, 1))?.phase === 'published');
      await until(async () => (await coordinator.client.evidenceList()).length === 3);

      await coordinator.kill();
      coordinator = await TestCoordinator.spawn(fleet, fleet.config({ autoEpochs: false }));
      const kept = await coordinator.client.evidenceList();
      expect(kept.map(({ kind, party, round, excluded }) => ({ kind, party, round, excluded }))).toEqual([
        // This router is not excluded, because a replaced disk could cause the same behaviour.
        { kind: 'two-contributions', party: 'router-5', round: 1, excluded: false },
        { kind: 'two-reports', party: 'router-0', round: 1, excluded: true },
        { kind: 'two-votes', party: 'router-0', round: 1, excluded: true },
      ]);
      for (const { id, kind, party } of kept)
        expect(verifyEvidence(fleet.authority.publicKey, await coordinator.client.evidence(id))).toMatchObject({
          kind,
          party,
        });
      expect((members[0] as EquivocatingMember).refused).toEqual(['duplicate', 'already_voted']);

      // Resubmitted evidence changes nothing, and invalid evidence is rejected.
      const evidence = await coordinator.client.evidence(kept[0].id);
      await coordinator.client.sendEvidence(evidence);
      expect(await coordinator.client.evidenceList()).toEqual(kept);
      await expect(coordinator.client.sendEvidence(evidence.subarray(1))).rejects.toMatchObject({
        code: expect.stringMatching(/malformed|invalid/),
      });

      // The offender is excluded from the next epoch as a member, and from the next round as a router.
      serving.push(members[4].serve(origin));
      await coordinator.client.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }));
      await until(async () => !(await currentMembers(coordinator)).includes('router-0'));
      const next = await coordinator.client.startRound(
        fleet.cluster,
        operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster }),
      );
      const refusals = await Promise.all(
        routers.map(async (router) => {
          try {
            await router.send(coordinator.client, next, router.build(next, 1));
            return undefined;
          } catch (error) {
            return (error as { code: string }).code;
          }
        }),
      );
      expect(refusals).toEqual(['excluded', undefined, undefined, undefined, undefined, undefined]);

      // A new certificate for the same key does not lift the exclusion, because the old evidence still applies to that
      // key. A certificate for a new key does.
      const contributeAs = async (identity: Identity) => {
        await coordinator.client.putFleet(fleet.sign());
        const open = await coordinator.client.startRound(
          fleet.cluster,
          operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster, force: true }),
        );
        const router = new HttpRouter(fleet.view, identity);
        return router.send(coordinator.client, open, router.build(open, 1));
      };
      await expect(contributeAs(fleet.certifyAgain(fleet.routers[0]))).rejects.toMatchObject({ code: 'excluded' });
      await contributeAs(fleet.certifyAgain(fleet.routers[0], generateIdentityKey(random)));
    } finally {
      for (const member of members) member.stop();
      await coordinator.stop();
      await Promise.all(serving);
    }
  });

  it('stores conflicting hand-overs as durable evidence against the authority', async () => {
    const fleet = new CoordinatorFleet({ store, routers: 1, committee: { size: 1, threshold: 1 } });
    let coordinator = await TestCoordinator.spawn(fleet, fleet.config());
    try {
      fleet.handOver();
      await coordinator.client.putFleet(fleet.sign());
      for (const _ of [1, 2])
        await expect(coordinator.client.putFleet(fleet.rivalDocuments())).rejects.toMatchObject({ code: 'policy' });
      await until(async () => (await coordinator.client.evidenceList()).length > 0);
      await coordinator.kill();
      coordinator = await TestCoordinator.spawn(fleet, fleet.config());
      const kept = await coordinator.client.evidenceList();
      expect(kept).toMatchObject([{ kind: 'two-hand-overs', party: 'authority', serial: 0 }]);
      expect(verifyEvidence(fleet.authority.publicKey, await coordinator.client.evidence(kept[0].id))).toMatchObject({
        publicKey: fleet.authority.publicKey,
      });
    } finally {
      await coordinator.stop();
    }
  });
}

async function currentMembers(coordinator: TestCoordinator): Promise<string[]> {
  const certificate = await coordinator.client.currentEpoch();
  return certificate ? epochMessage.decode(certificate.body).members.map(({ id }) => id) : [];
}
