/**
 * Runs routers that forge proofs and a member that misreports them against a real coordinator. The coordinator must
 * publish the exact sum of the valid contributions, and evidence against exactly the attackers.
 */
import { type CoordinatorClient } from '@secagg/coordinator-api/coordinator/coordinator-client';
import { type Forgery } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { auditTranscript } from '@secagg/protocol';
import { verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { checkRound } from '@secagg/protocol/internal/core/router/check-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type Bytes, type Report, type SecaggError } from '@secagg/schema';
import { reportMessage } from '@secagg/schema/internal/messages/round';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { random } from '@secagg/test-support/random';
import { until } from '@secagg/test-support/wait';
import { CoordinatorFleet } from '../support/fleet';
import { buildVector, HttpMember, HttpRouter, operatorRequest } from '../support/parties';
import { TestCoordinator } from '../support/test-coordinator';

const fleet = new CoordinatorFleet({
  preset: 'recommended-exact',
  routers: 8,
  committee: { size: 4, threshold: 2 },
});
/** The honest routers are exactly the three quarters that a period needs. */
const routers = fleet.routers.slice(0, 6).map((identity) => new HttpRouter(fleet.view, identity));
/** The changes that malicious members make to their reports, by member index. */
const lies = new Map<number, Partial<Report>>();
let coordinator: TestCoordinator;
let operator: CoordinatorClient;
let serving: Promise<void>[];

class LyingMember extends HttpMember {
  protected override handle(client: CoordinatorClient, item: WorkItem, certificates: readonly Bytes[]): Promise<void> {
    if (item.kind !== 'report') return super.handle(client, item, certificates);
    const sendReport: CoordinatorClient['sendReport'] = (cluster, round, { body }) => {
      const honest = reportMessage.decode(body);
      const voteSecret = [...this.state.seats.values()].at(-1)?.secrets?.voteSecret as Bytes;
      const changed = { ...honest, ...lies.get(honest.member) };
      return client.sendReport(cluster, round, signDocument(reportMessage, honest.fleet, changed, voteSecret));
    };
    return super.handle({ views: client.views.bind(client), sendReport } as CoordinatorClient, item, certificates);
  }
}

const members = routers.slice(0, 4).map(({ identity }) => new LyingMember(fleet.view, identity));

beforeAll(async () => {
  // Wait for every report, so that the malicious member's report is never late.
  const timings = { reportGraceMs: 30_000, answerGraceMs: 500, proposalTimeoutMs: 60_000, undecidedTimeoutMs: 240_000 };
  coordinator = await TestCoordinator.spawn(fleet, fleet.config({ autoEpochs: false, timings }));
  operator = coordinator.client;
  serving = members.map((member) => member.serve(() => coordinator.origin));
  await operator.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }));
  await until(async () => (await operator.currentEpoch()) !== undefined);
});
afterEach(() => lies.clear());
afterAll(async () => {
  for (const member of members) member.stop();

  await coordinator.stop();
  await Promise.all(serving);
});

/**
 * Runs a round with the six honest routers and an optional attacker, and checks the published sum.
 * @returns the check that rejected the attacker's contribution, if any
 */
async function runRound(attack?: { readonly router: number; readonly forgery: Forgery }): Promise<unknown> {
  const overrides = { max_participants: routers.length + (attack?.forgery === 'false-share' ? 1 : 0) };
  const request = { action: 'start-round', cluster: fleet.cluster, overrides, force: true } as const;
  const open = await operator.startRound(fleet.cluster, operatorRequest(fleet, fleet.operator, request));
  const round = checkRound(routers[0].state, routers[0], open, Date.now());
  const number = round.config.round;
  let rejectedAt: unknown;
  if (attack) {
    const vector = new Float64Array(round.dimension).fill(1e6);
    const { bytes } = buildContribution(
      round,
      fleet.routers[attack.router],
      vector,
      random,
      Date.now(),
      attack.forgery,
    );
    await operator.contribute(fleet.cluster, number, bytes).catch((error: SecaggError) => {
      rejectedAt = error.details.check;
    });
  }
  for (const router of routers) await router.send(operator, open, router.build(open, 2));
  await until(async () => (await operator.roundStatus(fleet.cluster, number))?.phase === 'published');
  const audited = auditTranscript(fleet.authority.publicKey, await operator.transcript(fleet.cluster, number));
  expect(audited.kind === 'opened' && audited.sums[0].values).toEqual(buildVector(round, 2 * routers.length));
  return rejectedAt;
}

const known = new Set<string>();

/** Waits for new evidence, verifies it, and compares the kinds and parties with the expected ones. */
async function expectNewEvidence(expected: readonly string[]): Promise<void> {
  const listNew = async () => (await operator.evidenceList()).filter(({ id }) => !known.has(id));
  await until(async () => (await listNew()).length >= expected.length);
  const found: string[] = [];
  for (const { id } of await listNew()) {
    known.add(id);
    const { kind, party } = verifyEvidence(fleet.authority.publicKey, await operator.evidence(id));
    found.push(`${kind} ${party}`);
  }
  expect(found.sort()).toEqual(expected);
}

const listExclusions = async (round: number): Promise<unknown> =>
  (await operator.roundDetails(fleet.cluster, round)).participation?.excluded;

it('rejects a proof that fails, and names the router', async () => {
  expect(await runRound({ router: 6, forgery: 'invalid-proof' })).toBe('input.proof');
  await expectNewEvidence(['invalid-input router-6']);
  expect(await listExclusions(1)).toMatchObject([{ reason: 'invalid_input', count: 1 }]);
});

it('excludes a false share, and names its router and its confirmer', async () => {
  lies.set(3, { usable: Uint8Array.of(0b1111111), disputes: undefined });
  expect(await runRound({ router: 7, forgery: 'false-share' })).toBeUndefined();
  await expectNewEvidence(['invalid-input router-7', 'wrong-check router-3']);
  expect(await listExclusions(2)).toMatchObject([
    { reason: 'unusable', count: 1 },
    { reason: 'invalid_input', count: 1 },
  ]);
});

it('includes a falsely disputed contribution, and names the member', async () => {
  lies.set(2, { usable: Uint8Array.of(0b111110), disputes: [{ index: 0, seeds: random(96) }] });
  await runRound();
  await expectNewEvidence(['wrong-check router-2']);
});
