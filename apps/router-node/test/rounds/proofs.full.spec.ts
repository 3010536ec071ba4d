/**
 * Tests a coordinator that drops acknowledged contributions or hides decisions. Nodes must be able to prove the former,
 * and to learn the latter from other nodes.
 */
import { forwardRequest, TestProxy } from '@secagg/fixtures/proxy';
import { verifyReceiptEvidence } from '@secagg/protocol/internal/accountability/evidence/receipt-not-honoured';
import { verifyDecisionProof } from '@secagg/protocol/internal/accountability/proofs/decision-proof';
import { headerHash } from '@secagg/protocol/internal/core/round/decision';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import {
  type ClusterHash,
  type RewardObservation,
  type RoundNumber,
  type RoundPhase,
  SecaggError,
} from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { contributionMessage, headerMessage, receiptMessage } from '@secagg/schema/internal/messages/round';
import { decisionProofMessage, inclusionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { roundStatusMessage } from '@secagg/schema/internal/messages/work';
import { problems } from '@secagg/schema/internal/problems';
import { eventually } from '@secagg/test-support/wait';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';
import { request } from 'undici';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { type Launch, TestNode } from '../support/test-node';

const row: RewardObservation = { model: 'm1', task: 't1', success: true, latency_s: 1 };
const noisy = { SECAGG_UNSAFE_NO_NOISE: 'false', SECAGG_BUDGET_RHO: '10', SECAGG_MAX_ROUND_RHO: '1' };
const plan = {
  privacy: { unit: 'request' as const, rho: 0.05, deltaInverse: 1_000_000 },
  minParticipantsPerGroup: 1,
};

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let nodes: TestNode[] = [];
let proxy: TestProxy | undefined;
/** The phase that the proxy reports to the second node, or undefined for the true phase. */
let pretended: RoundPhase | undefined;

/** Starts a proxy that forwards all requests, except those about a round while `pretended` is set. */
const hideOutcomes = (): Promise<TestProxy> =>
  TestProxy.start(async (request) => {
    const [, cluster, round] = /^\/v1\/clusters\/([0-9a-f]+)\/rounds\/(\d+)(?:[?/]|$)/.exec(request.path) ?? [];
    if (!pretended || !round || request.path.includes('/contributions'))
      return forwardRequest(request, `http://127.0.0.1:${coordinator.port}`);
    const status = {
      cluster: cluster as ClusterHash,
      round: Number(round) as RoundNumber,
      phase: pretended,
      contributions: 1,
    };
    await new Promise((resolve) => setTimeout(resolve, 20));
    return { status: 200, body: Buffer.from(roundStatusMessage.encode(status)) };
  });

const getPort = ({ origin }: TestProxy): number => Number(new URL(origin).port);

/**
 * Starts the only committee member, and a node that reaches the coordinator through the proxy.
 * @param launch how to run the second node. Spawn it if the test kills it.
 */
async function begin(launch: Launch = 'start'): Promise<[TestNode, TestNode]> {
  fleet = new NodeFleet({ routers: 3, committee: { size: 1, threshold: 1 }, minParticipants: 1 });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  pretended = undefined;
  proxy = await hideOutcomes();
  const port = getPort(proxy);
  nodes = [
    await TestNode.start(fleet.environment('router-0', coordinator.port, noisy)),
    await TestNode[launch](fleet.environment('router-1', port, noisy)),
  ];
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  return [nodes[0], nodes[1]];
}

afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop('SIGKILL')));
  await proxy?.stop();
  await coordinator.close();
  fleet.remove();
});

const participation = async (node: TestNode) => (await node.client.status()).participations[0];
const inState = (node: TestNode, state: string) =>
  eventually(state, async () => (await participation(node))?.state === state);
const metric = async (node: TestNode, series: string): Promise<number> => {
  return Number(
    (await scrapeMetrics(node.url))
      .split('\n')
      .find((line) => line.startsWith(`${series} `))
      ?.split(' ')[1],
  );
};
const alarms = (node: TestNode) => metric(node, `secure_agg_receipts_not_honoured_total{cluster="${fleet.cluster}"}`);
const getResultCode = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'accepted',
    (error: unknown) => (error instanceof SecaggError ? error.code : String(error)),
  );

describe('a contribution that is dropped after its receipt', () => {
  /**
   * Signs a receipt for the second node and discards its contribution. Paths that contain one of `hides` return 404.
   */
  function dropping(key: () => string, hides: string[] = []): void {
    coordinator.intercept = (incoming, response) => {
      const path = incoming.url ?? '';
      if (hides.some((part) => path.includes(part))) {
        response.writeHead(problems.not_found.status, { 'content-type': 'application/problem+json' }).end(
          JSON.stringify({
            code: 'not_found',
            status: 404,
            title: '',
            detail: '',
            type: 'urn:secagg:problem:not_found',
          }),
        );
        return true;
      }
      if (!path.endsWith('/contributions')) return false;
      const chunks: Buffer[] = [];
      incoming.on('data', (chunk: Buffer) => chunks.push(chunk));
      incoming.on('end', () => {
        const bytes = Buffer.concat(chunks);
        const { header } = contributionMessage.decode(bytes);
        const { router } = headerMessage.decode(header.body);
        const { config, configHash } = coordinator.round(key()).verified;
        const receipt =
          router === 'router-1'
            ? signDocument(
                receiptMessage,
                config.fleet,
                {
                  v: 1,
                  fleet: config.fleet,
                  cluster: config.cluster,
                  round: config.round,
                  config_hash: configHash,
                  router,
                  coordinator: fleet.coordinator.id,
                  header_hash: headerHash(header),
                },
                fleet.coordinator.secretKey,
              )
            : coordinator.local.contribute(key(), bytes);
        response.writeHead(201).end(signedMessage.encode(receipt));
      });
      return true;
    };
  }

  async function proved(node: TestNode): Promise<void> {
    const { evidence } = await node.client.evidence();
    expect(evidence).toMatchObject([
      {
        kind: 'receipt-not-honoured',
        cluster: fleet.cluster,
        round: 1,
        path: `/v1/evidence/receipt-not-honoured/${fleet.cluster}/1`,
      },
    ]);
    const bytes = await node.client.evidenceAt(evidence[0].path as string);
    // The verifier needs only the authority's public key.
    expect(verifyReceiptEvidence(fleet.authority.publicKey, bytes)).toMatchObject({
      how: 'absent',
      router: 'router-1',
      coordinator: 'coordinator',
      cluster: fleet.cluster,
      round: 1,
    });
    const { receipts_not_honoured } = await node.client.status();
    expect(receipts_not_honoured).toMatchObject([{ round: `${fleet.cluster}/1`, evidence: evidence[0].path }]);
    const receipt = signedMessage.decode(Buffer.from(receipts_not_honoured[0].receipt, 'base64'));
    expect(receiptMessage.decode(receipt.body).router).toBe('router-1');
    expect(await alarms(node)).toBe(1);
    const listAlarms = () => node.log.filter(({ level, msg }) => level === 50 && String(msg).includes('/v1/evidence'));
    await eventually('the alarm in the log', () => listAlarms().length > 0);
    expect(listAlarms()).toHaveLength(1);
  }

  it('is proven by an inclusion proof while the transcript is withheld', async () => {
    const [, node] = await begin('spawn');
    await node.client.postObservations([row]);
    expect(await alarms(node)).toBe(0);
    let key = '';
    dropping(() => key, ['/transcript']);
    key = coordinator.startRound(plan);
    await coordinator.releaseSlots(key, nodes);
    await inState(node, 'sent');
    await coordinator.closeRound(key, 1);
    await eventually('the alarm', async () => (await alarms(node)) === 1);
    await proved(node);
    // The proof does not settle the round. The observations and the charge stay reserved until the transcript arrives.
    expect(await participation(node)).toMatchObject({ state: 'sent', observations: 1, decision: 'ready' });
    coordinator.intercept = () => false;
    await inState(node, 'left_out');
    expect((await node.client.status()).observations).toEqual({ waiting: 1, taken: 0 });
    await proved(node);
    await node.stop('SIGKILL');
    nodes[1] = await TestNode.start(fleet.environment('router-1', coordinator.port, noisy));
    expect((await nodes[1].client.evidence()).evidence).toHaveLength(1);
  });

  it('is proven from the transcript if no inclusion proof is served', async () => {
    const [, node] = await begin();
    let key = '';
    dropping(() => key, ['/inclusion']);
    key = coordinator.startRound(plan);
    await coordinator.releaseSlots(key, nodes);
    await inState(node, 'sent');
    await coordinator.closeRound(key, 1);
    await inState(node, 'left_out');
    await proved(node);
  });

  it('is not alleged on the basis of a forged inclusion proof', async () => {
    const [, node] = await begin();
    let shown = 0;
    const key = coordinator.startRound(plan);
    coordinator.intercept = (incoming, response) => {
      if (!incoming.url?.includes('/inclusion')) return false;
      shown += 1;
      // Serve the proof for an absent router under this router's name.
      const proof = inclusionProofMessage.decode(coordinator.inclusion(key, 'router-2' as never));
      response.writeHead(200).end(inclusionProofMessage.encode({ ...proof, router: 'router-1' as never }));
      return true;
    };
    await coordinator.finishRound(key, nodes);
    await inState(node, 'included');
    expect(shown).toBeGreaterThan(0);
    expect(await alarms(node)).toBe(0);
    expect((await node.client.evidence()).evidence).toEqual([]);
    expect(await metric(node, 'secure_agg_failures_total{reason="validation_error"}')).toBe(1);
    expect(
      node.log.some(({ code, msg }) => code === 'bad_proof' && String(msg).startsWith('no valid inclusion proof')),
    ).toBe(true);
  });
});

describe('a decision that the coordinator hides', () => {
  const waitForDecision = async (node: TestNode, round: number): Promise<Uint8Array> => {
    let proof: Uint8Array | undefined;
    await eventually(
      'the decision',
      async () => (proof = await node.client.decision(fleet.cluster, round)) !== undefined,
    );
    return proof as Uint8Array;
  };

  it.each<RoundPhase>(['voting', 'undecided'])(
    "releases data and budget on a peer's abort proof (hidden as %s)",
    async (phase) => {
      const [peer, node] = await begin('spawn');
      await node.client.postObservations([row, row]);
      pretended = phase;
      const key = coordinator.startRound({ ...plan, minParticipantsPerGroup: 3, maxParticipants: 3 });
      await coordinator.finishRound(key, nodes);

      await inState(peer, 'aborted');
      await inState(node, phase === 'undecided' ? 'undecided' : 'sent');
      expect(await participation(node)).toMatchObject({ observations: 2, decision: null });
      expect((await node.client.status()).privacy?.open_rho).toBeGreaterThan(0);
      expect(await node.client.decision(fleet.cluster, 1)).toBeUndefined();

      const proof = await waitForDecision(peer, 1);
      expect(verifyDecisionProof(fleet.authority.publicKey, proof)).toMatchObject({
        cluster: fleet.cluster,
        round: 1,
        decision: { body: { kind: 'abort', reason: 'insufficient_participants' } },
      });
      expect(await node.client.sendDecision(proof)).toEqual({
        cluster: fleet.cluster,
        round: 1,
        decision: 'abort',
        outcome: 'aborted',
      });
      // The settlement must survive a crash.
      await node.stop('SIGKILL');
      nodes[1] = await TestNode.start(fleet.environment('router-1', coordinator.port, noisy));
      const again = nodes[1];
      await eventually('the status', async () => (await again.client.status()).privacy !== null);
      expect(await participation(again)).toMatchObject({ state: 'aborted', observations: 0, decision: 'abort' });
      const status = await again.client.status();
      expect(status.observations).toEqual({ waiting: 2, taken: 0 });
      expect(status.privacy).toMatchObject({ open_rho: 0, spent_rho: 0 });
      expect((await again.client.budgetHistory()).entries.map(({ kind }) => kind)).toEqual(['released', 'charged']);
      // Submitting the proof again changes nothing, and the node can now serve it to others.
      expect(await again.client.sendDecision(proof)).toMatchObject({ outcome: 'aborted' });
      expect(await again.client.decision(fleet.cluster, 1)).toEqual(proof);
      expect((await again.client.budgetHistory()).entries).toHaveLength(2);
    },
  );

  it("is accepted only with a quorum's signatures for the same round", async () => {
    const [, node] = await begin();
    await node.client.postObservations([row]);
    // Round 1 is aborted while this node is offline.
    await node.stop();
    const first = coordinator.startRound({ ...plan, minParticipantsPerGroup: 3, maxParticipants: 3 });
    await coordinator.finishRound(first, [nodes[0]]);

    const proof = decisionProofMessage.decode(coordinator.decision(first));
    nodes[1] = await TestNode.start(fleet.environment('router-1', getPort(proxy as TestProxy), noisy));
    const tested = nodes[1];
    pretended = 'voting';
    const second = coordinator.startRound(plan);
    await coordinator.finishRound(second, nodes);
    await inState(tested, 'sent');

    const ready = decisionProofMessage.decode(coordinator.decision(second));
    const before = await tested.client.status();
    const refused = (changed: Partial<typeof proof>) =>
      getResultCode(tested.client.sendDecision(decisionProofMessage.encode({ ...proof, ...changed })));

    expect(await getResultCode(tested.client.sendDecision(Buffer.from('nonsense')))).toBe('malformed');
    expect(await getResultCode(tested.client.sendDecision(new Uint8Array()))).toBe('malformed');
    expect(await refused({})).toBe('no_round');
    expect(await refused({ announcement: ready.announcement })).toBe('wrong_config');
    const [vote] = proof.decision.votes;
    expect(
      await refused({
        announcement: ready.announcement,
        decision: { body: proof.decision.body, votes: [{ ...vote, signature: new Uint8Array(64) }] },
      }),
    ).toBe('bad_signature');
    expect(await refused({ ...ready, policy: { ...ready.policy, signature: new Uint8Array(64) } })).toBe(
      'bad_signature',
    );
    const plain = await request(`http://127.0.0.1:${tested.port}/v1/decisions`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: '{}',
    });
    expect(plain.statusCode).toBe(400);
    expect(await metric(tested, 'federation_failed_authentications_total')).toBe(2);
    expect(await metric(tested, 'secure_agg_failures_total{reason="validation_error"}')).toBe(4);
    expect(await metric(tested, 'secure_agg_failures_total{reason="stale_round"}')).toBe(1);
    const { participations, observations, privacy } = await tested.client.status();
    expect({ participations, observations, privacy }).toEqual({
      participations: before.participations,
      observations: before.observations,
      privacy: before.privacy,
    });
    expect(participations[0]).toMatchObject({ round: 2, state: 'sent', observations: 1 });

    // The decision is to open the round, so the observations are spent whatever the coordinator reports next.
    expect(await tested.client.sendDecision(decisionProofMessage.encode(ready))).toEqual({
      cluster: fleet.cluster,
      round: 2,
      decision: 'ready',
      outcome: null,
    });
    expect(await participation(tested)).toMatchObject({ state: 'sent', observations: 1, decision: 'ready' });
    pretended = undefined;
    await inState(tested, 'included');
    expect((await tested.client.status()).observations).toEqual({ waiting: 0, taken: 0 });
    expect(await tested.client.sendDecision(decisionProofMessage.encode(ready))).toMatchObject({ outcome: 'included' });
  });

  it('returns 404 if the node has verified no decision', async () => {
    const [node] = await begin();
    const none = 'abcdef0123456789';
    const answers: [string, number, string][] = [
      ['/v1/clusters/xyz/rounds/1/decision', 422, 'invalid'],
      [`/v1/clusters/${none}/rounds/0/decision`, 422, 'invalid'],
      [`/v1/clusters/${none}/rounds/1/decision`, 404, 'not_found'],
      [`/v1/evidence/receipt-not-honoured/${none}/1`, 404, 'not_found'],
      [`/v1/evidence/receipt-not-honoured/${none}/1e3`, 422, 'invalid'],
    ];
    for (const [path, status, code] of answers) {
      const reply = await request(`http://127.0.0.1:${node.port}${path}`);
      expect([path, reply.statusCode, ((await reply.body.json()) as { code: string }).code]).toEqual([
        path,
        status,
        code,
      ]);
    }
  });
});
