/** Tests the decision and inclusion proofs that a coordinator serves, including after a round has left memory. */
import { verifyDecisionProof } from '@secagg/protocol/internal/accountability/proofs/decision-proof';
import { verifyInclusionProof } from '@secagg/protocol/internal/accountability/proofs/inclusion-proof';
import { deriveEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { deriveRound } from '@secagg/protocol/internal/core/round/verified-round';
import { SecaggError } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { decisionProofMessage, inclusionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { CoordinatorFleet, type Store } from '../support/fleet';
import { holdRounds } from '../support/held-rounds';
import { TestCoordinator } from '../support/test-coordinator';
import { HttpRouter, operatorRequest } from '../support/parties';

const getErrorCode = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'accepted',
    (error: unknown) => (error instanceof SecaggError ? error.code : String(error)),
  );

export function testProofs(store: Store): void {
  describe('proofs', () => {
    const fleet = new CoordinatorFleet({ store, routers: 6, committee: { size: 4, threshold: 2 }, minParticipants: 3 });
    const config = fleet.config({
      timings: { reportGraceMs: 100, answerGraceMs: 300, proposalTimeoutMs: 60_000, undecidedTimeoutMs: 120_000 },
      finishedRoundRetentionMs: 0,
    });
    let running: TestCoordinator;

    beforeAll(async () => {
      running = await TestCoordinator.start(fleet, config);
      running.startCommittee(4);
      await running.waitForEpoch();
    });
    afterAll(() => running.stop());

    async function collect(routers: number) {
      const { client } = running;
      const open = await client.startRound(
        fleet.cluster,
        operatorRequest(fleet, fleet.operator, {
          action: 'start-round',
          cluster: fleet.cluster,
          // A round with too few participants closes only at its deadline.
          overrides: routers >= 3 ? { max_participants: routers } : { duration_ms: 2000 },
        }),
      );
      const { round: number } = roundConfigMessage.decode(open.announcement.body);
      const parties = fleet.routers.slice(0, routers).map((identity) => new HttpRouter(fleet.view, identity));
      const before = await getErrorCode(client.decision(fleet.cluster, number));
      for (const router of parties) await router.send(client, open, router.build(open, 3));
      return { open, number, before, parties };
    }

    async function round(routers: number) {
      const { open, number, before, parties } = await holdRounds(() => collect(routers));
      const status = await running.client.roundStatus(fleet.cluster, number, { waitMs: 20_000 });
      return {
        number,
        phase: status?.phase,
        before,
        parties,
        verified: deriveRound(fleet.view, deriveEpoch(open.epoch_certificate), open.announcement),
      };
    }
    const shown = async (number: number) =>
      verifyDecisionProof(
        fleet.authority.publicKey,
        decisionProofMessage.encode(await running.client.decision(fleet.cluster, number)),
      );

    it('proves an abort and serves no inclusion proofs for it', async () => {
      const { number, phase } = await round(2);
      expect(phase).toBe('aborted');
      expect((await shown(number)).decision.body).toMatchObject({ kind: 'abort', reason: 'insufficient_participants' });
      expect(await getErrorCode(running.client.inclusion(fleet.cluster, number, 'router-0'))).toBe('no_decision');
    });

    it('proves inclusion and absence, including after the round is released', async () => {
      const { number, phase, before, parties, verified } = await round(5);
      expect([phase, before]).toEqual(['published', 'no_decision']);
      const all = async () => {
        const places = await Promise.all(
          fleet.routers.map(
            async ({ id }) =>
              verifyInclusionProof(verified, id, await running.client.inclusion(fleet.cluster, number, id)).standing,
          ),
        );
        const proof = await running.client.read(
          `/v1/clusters/${fleet.cluster}/rounds/${number}/inclusion?router=router-3`,
        );
        return {
          places,
          decision: await shown(number).then(({ decision, decidedBy }) => ({ decision, decidedBy })),
          bytes: Buffer.from(await proof.arrayBuffer()),
        };
      };
      const served = await all();
      const hashes = parties.map(({ state }) => state.participations.get(`${fleet.cluster}/${number}`)?.headerHash);
      expect(served.places).toEqual([
        ...hashes.map((headerHash) => ({ kind: 'included', headerHash, group: 0, size: 5 })),
        { kind: 'absent' },
      ]);
      expect(served.decision.decision.body).toMatchObject({ kind: 'ready', round: number });
      expect(inclusionProofMessage.decode(served.bytes).router).toBe('router-3');

      await running.client.transcript(fleet.cluster, number);
      await running.service.applyRetention();
      expect(await all()).toEqual(served);
      // Restart to clear the cache as well.
      await running.stop();
      running = await TestCoordinator.start(fleet, config);
      expect(await all()).toEqual(served);
    });

    it.each([
      ['/99/decision', 404, 'no_round'],
      ['/99/inclusion?router=router-0', 404, 'no_round'],
      ['/1/inclusion', 422, 'invalid'],
      ['/1/inclusion?router=..%2F', 422, 'invalid'],
      ['/0/decision', 422, 'invalid'],
    ])('responds to %s with %i %s', async (path, status, code) => {
      const reply = await running.client.read(`/v1/clusters/${fleet.cluster}/rounds${path}`);
      expect([reply.status, ((await reply.json()) as { code: string }).code]).toEqual([status, code]);
    });
  });
}
