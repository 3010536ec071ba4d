/**
 * Tests a coordinator that withholds newer fleet documents. Nodes must notice, stop, and resume automatically. Also
 * tests documents that reach a node by other routes.
 */
import { copyFileSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { createAuthority } from '@secagg/protocol/internal/core/fleet/authority';
import { type FleetDocuments } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { signFreshness } from '@secagg/protocol/internal/core/fleet/freshness';
import { type FreshnessProof, SecaggError } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import { random } from '@secagg/test-support/random';
import { eventually } from '@secagg/test-support/wait';
import { freePort } from '@secagg/test-support/ports';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

const fleet = new NodeFleet({ routers: 3, committee: { size: 1, threshold: 1 }, minParticipants: 1 });
const coordinator = new CoordinatorDouble(fleet);
const first = fleet.documents;
let member: TestNode;
let node: TestNode;
const directory = join(fleet.folder, 'by-hand');

beforeAll(async () => {
  mkdirSync(directory);
  await coordinator.listen();
  member = await TestNode.start(fleet.environment('router-0', coordinator.port));
  node = await startNode();
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
});
afterAll(async () => {
  await Promise.all([node.stop(), member.stop(), coordinator.close()]);
  fleet.remove();
});

const startNode = () =>
  TestNode.spawn(fleet.environment('router-1', coordinator.port, { SECAGG_DOCUMENTS_DIR: directory }));
const getResultCode = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'taken',
    (error: unknown) => (error instanceof SecaggError ? error.code : String(error)),
  );
const getDocuments = async (target: TestNode) => (await target.client.status()).documents;
const isIn = async (target: TestNode, ...states: string[]): Promise<boolean> =>
  states.includes((await getDocuments(target))?.freshness ?? '');
const readiness = async (target: TestNode): Promise<Record<string, unknown>> =>
  (await (await fetch(`http://127.0.0.1:${target.port}/readyz`)).json()) as Record<string, unknown>;
const readMetric = async (target: TestNode): Promise<number> => {
  const text = await scrapeMetrics(target.url);
  return Number(/^secure_agg_expires_in_seconds\{document="freshness"\} (\S+)$/m.exec(text)?.[1]);
};
const findLogLines = (target: TestNode, text: string) => target.log.filter(({ msg }) => msg.includes(text));
const contributors = () => new Set(coordinator.received.map(({ router }) => router));
/** Retries until the node accepts a statement, because a short-lived one may expire in transit on a slow machine. */
const deliverStatement = (target: TestNode, proof: () => FreshnessProof) =>
  eventually(
    'an accepted statement',
    async () => (await getResultCode(target.client.putFreshness(proof()))) === 'taken',
  );

it('takes part while its documents are fresh', async () => {
  await eventually('a fresh state', async () => (await isIn(node, 'fresh')) && (await isIn(member, 'fresh')));
  expect(await readMetric(node)).toBeGreaterThan(3600);
  await coordinator.publishRound([member, node]);
  expect(contributors()).toEqual(new Set(['router-0', 'router-1']));
});

it('stops contributing and reports it when its documents become stale', async () => {
  // This is the last statement that the authority issued for these documents. The coordinator withholds later ones.
  let last: FreshnessProof | undefined;
  for (const target of [node, member]) await deliverStatement(target, () => (last = fleet.statement(first, 2000)));
  fleet.freshness = last as FreshnessProof;
  for (const target of [node, member]) await eventually('a stale state', () => isIn(target, 'stale'));
  const later = fleet.sign([4]);
  fleet.documents = first;
  fleet.freshness = last as FreshnessProof;

  expect(await readiness(node)).toMatchObject({
    status: 503,
    reasons: expect.arrayContaining([expect.objectContaining({ reason: 'documents_stale' })]),
    documents: { freshness: 'stale', policy: 1 },
  });
  expect(await readMetric(node)).toBeLessThanOrEqual(0);
  await eventually('the line', () => findLogLines(node, 'not taking part: give this node').length > 0);

  const before = coordinator.received.length;
  const key = coordinator.startRound({ minParticipantsPerGroup: 1 });
  const { round } = coordinator.round(key).verified.config;
  await eventually('its rejection', async () => (await node.client.status()).last_refusal?.round === round);
  expect((await node.client.status()).last_refusal).toMatchObject({ code: 'stale_documents', check: 'fleet.fresh' });
  coordinator.startEpoch();
  await eventually('the rejection of a seat', () => findLogLines(member, 'work deferred').length > 0);
  expect((await node.client.status()).participations.map((entry) => entry.round)).not.toContain(round);
  await coordinator.closeRound(key, 0);
  expect(coordinator.received.length).toBe(before);
  expect(findLogLines(node, 'not taking part: give this node')).toHaveLength(1);
  fleet.documents = first;
  await documentsReachTheNodeDirectly(later);
});

/** Delivers the latest documents directly, bypassing the coordinator. */
async function documentsReachTheNodeDirectly(later: FleetDocuments): Promise<void> {
  // A statement alone shows the node that its documents are outdated.
  await node.client.putFreshness(fleet.statement(later));
  expect(await getDocuments(node)).toMatchObject({ freshness: 'outdated', policy: 1, roster: 1 });
  await node.client.putFleet(later);
  expect(await getDocuments(node)).toMatchObject({ freshness: 'fresh', policy: 2, roster: 2 });
  await eventually('the line', () => findLogLines(node, 'are current again').length === 1);
  // The node now rejects rounds that the coordinator announces under the old documents.
  const key = coordinator.startRound({ minParticipantsPerGroup: 1 });
  const { round } = coordinator.round(key).verified.config;
  await eventually('its rejection', async () => (await node.client.status()).last_refusal?.round === round);
  expect((await node.client.status()).last_refusal).toMatchObject({ code: 'policy', check: 'fleet.newest' });
  await coordinator.closeRound(key, 0);
}

it('retains the latest documents and rejects older or forged ones', async () => {
  const newest = fleet.statement(fleet.documents);
  const known = await getDocuments(node);
  await node.stop('SIGKILL');
  node = await startNode();
  expect(await getDocuments(node)).toMatchObject({ freshness: 'fresh', policy: 2, issued_at: known?.issued_at });
  const stranger = createAuthority('test-fleet', random);
  const terms = { issuedAtMs: Date.now(), notAfterMs: Date.now() + 1000 };
  expect(await getResultCode(node.client.putFreshness(signFreshness(stranger, fleet.documents, terms)))).toBe(
    'bad_signature',
  );
  expect(await getResultCode(node.client.putFreshness(fleet.freshness))).toBe('expired');
  expect(await getResultCode(node.client.putFleet(first))).toBe('policy');
  // This statement names the first documents, which are older than those in the previous statement.
  expect(await getResultCode(node.client.putFreshness(newest))).toBe('policy');
  expect(await getDocuments(node)).toMatchObject({ freshness: 'fresh', policy: 2, issued_at: known?.issued_at });
});

it('loads documents from its directory and resumes automatically', async () => {
  const documents = fleet.sign();
  const put = (name: string, bytes: Uint8Array) => {
    writeFileSync(join(directory, `${name}.new`), bytes);
    renameSync(join(directory, `${name}.new`), join(directory, name));
  };
  writeFileSync(join(directory, 'freshness.cbor'), 'nonsense');
  await eventually('a warning', () => findLogLines(node, 'rejected documents in the documents directory').length > 0);
  put('policy.cbor', signedMessage.encode(documents.policy));
  put('roster.cbor', signedMessage.encode(documents.roster));
  put('freshness.cbor', freshnessProofMessage.encode(fleet.freshness));
  await eventually('the documents', async () => (await getDocuments(node))?.policy === 3);
  await eventually('the statement', () => isIn(node, 'fresh'));
});

it('resumes when the coordinator serves the latest documents again', async () => {
  coordinator.local.commit({ events: [{ type: 'fleet-updated', documents: fleet.documents }], reply: undefined });
  coordinator.local.commit({
    events: [{ type: 'freshness-taken', proof: freshnessProofMessage.encode(fleet.freshness) }],
    reply: undefined,
  });
  await eventually('a fresh member', () => isIn(member, 'fresh'), 90_000);
  coordinator.startEpoch();
  await eventually('an epoch under them', () => coordinator.local.state.epoch?.body.policy_version === 3);
  await coordinator.publishRound([member, node]);
});

it('starts with only the documents in its directory', async () => {
  for (const name of ['policy.cbor', 'roster.cbor', 'freshness.cbor'])
    copyFileSync(join(directory, name), join(fleet.folder, name));
  const alone = await TestNode.start(
    fleet.environment('router-2', await freePort(), { SECAGG_DOCUMENTS_DIR: fleet.folder }),
  );
  expect(await getDocuments(alone)).toMatchObject({ freshness: 'fresh', policy: 3 });
  await alone.stop();
});

it('stores proof that another party has a former authority key', async () => {
  fleet.handOver();
  await node.client.putFleet(fleet.sign());
  expect(await getResultCode(node.client.putFleet(fleet.rivalDocuments()))).toBe('policy');
  const { evidence } = await node.client.evidence();
  expect(evidence).toMatchObject([{ kind: 'two-hand-overs', party: 'authority' }]);
  const proof = await node.client.evidenceAt(evidence[0].path as string);
  expect(verifyEvidence(fleet.authority.publicKey, proof).publicKey).toEqual(fleet.authority.publicKey);
});
