/**
 * Tests a coordinator that tries everything to overspend a node's budget. The cost of all contributions that it
 * receives, computed from the announcements alone, must equal the ledger's charges and never exceed the budget.
 */
import { type IncomingMessage, type ServerResponse } from 'node:http';
import { headerHash } from '@secagg/protocol/internal/core/round/decision';
import { configHash } from '@secagg/protocol/internal/core/round/verified-round';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import {
  type ClusterHash,
  createClusterHash,
  type EpochCertificate,
  type RoundConfig,
  transcriptMessage,
} from '@secagg/schema';
import {
  contributionMessage,
  decisionMessage,
  headerMessage,
  roundConfigMessage,
} from '@secagg/schema/internal/messages/round';
import { openRoundMessage, roundStatusMessage } from '@secagg/schema/internal/messages/work';
import { problems } from '@secagg/schema/internal/problems';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import { CoordinatorDouble } from '../support/coordinator-double';
import { OTHER_CLUSTER, NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

const BUDGET_RHO = 0.2;
const ROUND_RHO = 0.05;

const invented = createClusterHash('invented', 'a-salt-for-tests-only');

/** This policy also lists `OTHER_CLUSTER`, with the same routers. One ledger must cover both clusters. */
const fleet = new NodeFleet({ routers: 2, committee: { size: 1, threshold: 1 }, minParticipants: 1 });
const coordinator = new CoordinatorDouble(fleet);
let member: TestNode;
let node: TestNode;

const limits = {
  SECAGG_UNSAFE_NO_NOISE: 'false',
  SECAGG_BUDGET_RHO: String(BUDGET_RHO),
  SECAGG_MAX_ROUND_RHO: '0.06',
  SECAGG_BUDGET_WINDOW_DAYS: '0',
};
const startNode = async (overrides: Record<string, string> = {}): Promise<void> => {
  node = await TestNode.spawn(fleet.environment('router-1', coordinator.port, { ...limits, ...overrides }));
};

/**
 * The contributions that the coordinator has received, by round configuration. Each is charged once, however often it
 * is resent.
 */
const received = new Map<string, { config: RoundConfig; headers: Set<string> }>();
const announced = new Map<string, RoundConfig>();
const toHex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

function note(bytes: Uint8Array): void {
  const { header } = contributionMessage.decode(bytes);
  const hash = toHex(headerMessage.decode(header.body).config_hash);
  const config = announced.get(hash);
  if (!config) throw new Error('a contribution to a round that was never announced');
  const entry = received.get(hash) ?? { config, headers: new Set<string>() };
  entry.headers.add(toHex(headerHash(header)));
  received.set(hash, entry);
}

/** Returns rho for a sum of `honest` contributions under the announced noise. At these widths, tau is negligible. */
const computeRho = ({ privacy }: RoundConfig, honest: number): number =>
  privacy.clip_norm ** 2 / (2 * honest * (privacy.noise_variance_numerator / privacy.noise_variance_denominator));

// The coordinator responds to each poll with the next of these announcements, regardless of the query.
const offers: Uint8Array[] = [];
let polls = 0;
let forged: { decision: Uint8Array; transcript: Uint8Array } | undefined;

const reject = (response: ServerResponse, code: 'stale_round' | 'no_round'): true => {
  response.writeHead(problems[code].status, { 'content-type': 'application/problem+json' });
  response.end(
    JSON.stringify({ type: `urn:secagg:problem:${code}`, title: '', status: problems[code].status, detail: '', code }),
  );
  return true;
};

function forgeResponse(request: IncomingMessage, response: ServerResponse): boolean {
  const url = new URL(request.url ?? '/', 'http://localhost');
  const [, , , , , number, part] = url.pathname.split('/');
  if (number === 'open' && url.searchParams.get('router') === 'router-1') {
    polls += 1;
    const offer = offers.shift();
    setTimeout(() => (offer ? response.writeHead(200).end(offer) : response.writeHead(204).end()), 20);
    return true;
  }
  if (part === 'contributions') {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      note(Buffer.concat(chunks));
      reject(response, 'stale_round');
    });
    return true;
  }
  if (!forged || !/^\d+$/.test(number ?? '')) return false;
  if (part === 'transcript') return response.writeHead(200).end(forged.transcript) !== undefined;
  // Report even rounds as aborted, with another round's decision. Report odd rounds as published, with another round's
  // transcript.
  const round = Number(number) as RoundConfig['round'];
  const cluster = url.pathname.split('/')[3] as ClusterHash;
  const status =
    round % 2 === 0
      ? {
          cluster,
          round,
          phase: 'aborted' as const,
          contributions: 1,
          decision: decisionMessage.decode(forged.decision),
        }
      : { cluster, round, phase: 'published' as const, contributions: 1 };
  return response.writeHead(200).end(roundStatusMessage.encode(status)) !== undefined;
}

async function offer(...bodies: Uint8Array[]): Promise<void> {
  offers.push(...bodies);
  // One more poll after the last offer shows that the node has processed it.
  await eventually('the offers to be taken', () => offers.length === 0);
  const seen = polls;
  await eventually('the next poll', () => polls > seen);
}

function announce(
  change: Partial<RoundConfig>,
  epoch: EpochCertificate = template.epoch,
  epochFields: Partial<RoundConfig> = {},
): Uint8Array {
  // The period follows that of every earlier announcement.
  coordinator.clock.advance(1);
  const now = Date.now();
  const config: RoundConfig = {
    ...template.config,
    start_ms: now - 1,
    round_time_ms: now,
    send_from_ms: now,
    deadline_ms: now + HELD_ROUND_MS,
    ...epochFields,
    ...change,
  };
  const announcement = signDocument(roundConfigMessage, config.fleet, config, fleet.coordinator.secretKey);
  announced.set(toHex(configHash(announcement.body)), config);
  return openRoundMessage.encode({ announcement, epoch_certificate: epoch });
}

let template: { config: RoundConfig; epoch: EpochCertificate };
const noise = (change: Partial<RoundConfig['privacy']>): Partial<RoundConfig> => ({
  privacy: { ...template.config.privacy, ...change },
});
const numbered = (round: number): Partial<RoundConfig> => ({ round: round as RoundConfig['round'] });

/** Lets the node send as soon as it has prepared this round or a later one. */
async function releaseSlot(from: number): Promise<void> {
  await eventually(`the preparation of round ${from}`, async () =>
    (await node.client.status()).participations.some(({ round }) => round >= from),
  );
  await coordinator.clock.releaseSlots();
}

/** Returns the reasons for every rejected round since the node started. */
/** Lists the check that has rejected each round, or the error's code if the node itself has rejected it. */
const rejections = () => node.log.flatMap(({ msg, check, code }) => (msg === 'round rejected' ? [check ?? code] : []));

/** Kills and restarts the node, checks that the persisted ledger is within the budget, and returns it. */
async function ledger(overrides: Record<string, string> = {}) {
  await node.stop('SIGKILL');
  await startNode(overrides);
  await eventually('the ledger', async () => (await node.client.status()).privacy !== null);
  const { privacy } = await node.client.status();
  if (!privacy) throw new Error('no ledger');
  expect(privacy.spent_rho).toBeLessThanOrEqual(BUDGET_RHO);
  return privacy;
}

beforeAll(async () => {
  await coordinator.listen();
  member = await TestNode.spawn(
    fleet.environment('router-0', coordinator.port, { SECAGG_BUDGET_RHO: '100', SECAGG_MAX_ROUND_RHO: '10' }),
  );
  await startNode();
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
});
afterAll(async () => {
  await Promise.all([member, node].map((each) => each.stop('SIGKILL')));
  await coordinator.close();
  fleet.remove();
});

it('never exceeds the budget, whatever the coordinator announces or replays', async () => {
  const plan = {
    privacy: { unit: 'request' as const, rho: ROUND_RHO, deltaInverse: 1_000_000 },
    minParticipantsPerGroup: 1,

    maxParticipants: 2,
  };
  const waitForState = async (state: string): Promise<void> => {
    for (const { client } of [member, node])
      await eventually(state, async () => (await client.status()).participations[0]?.state === state);
  };

  // Run one honest round, and one honestly aborted round whose charge is refunded.
  const published = await coordinator.publishRound([member, node], plan);
  await waitForState('included');
  const honest = coordinator.round(published).verified;
  template = { config: honest.config, epoch: honest.epoch.certificate };
  announced.set(toHex(honest.configHash), honest.config);
  for (const { router, bytes } of coordinator.received) if (router === 'router-1') note(bytes);
  const aborted = coordinator.startRound(plan);
  await coordinator.releaseSlots(aborted, [member, node], 0);
  await waitForState('aborted');
  const afterHonest = await ledger();
  expect(afterHonest.spent_rho / computeRho(honest.config, 2)).toBeCloseTo(1, 6);
  expect(afterHonest.open_rho).toBe(0);

  const decision = coordinator.round(aborted).decision?.decision;
  if (!decision) throw new Error('no decision');
  forged = {
    decision: decisionMessage.encode(decision),
    transcript: transcriptMessage.encode(coordinator.local.transcript(published)),
  };
  coordinator.intercept = forgeResponse;

  // The node must reject all of these: replayed announcements, restarted rounds, too little noise, no noise, noise for
  // smaller requests, foreign or nonexistent clusters, another privacy unit, and an unsigned epoch.
  const { privacy } = template.config;
  const old = openRoundMessage.encode({
    announcement: honest.announcement,
    epoch_certificate: honest.epoch.certificate,
  });
  await offer(old, announce(numbered(1)), announce(numbered(2)));
  await offer(
    announce({
      ...numbered(3),
      ...noise({ noise_variance_numerator: Math.ceil(privacy.noise_variance_numerator / 100) }),
    }),
  );
  await offer(announce({ ...numbered(4), ...noise({ noise_variance_numerator: 0, noise_variance_denominator: 1 }) }));
  await offer(announce({ ...numbered(5), ...noise({ clip_norm: Math.ceil(privacy.clip_norm / 10) }) }));
  await offer(announce({ ...numbered(6), cluster: OTHER_CLUSTER }), announce({ ...numbered(7), cluster: invented }));
  await offer(announce({ ...numbered(8), ...noise({ unit: 'router' }) }));
  await offer(announce({ ...numbered(9), epoch: 7 as RoundConfig['epoch'], epoch_hash: new Uint8Array(32).fill(1) }));
  expect(received.size).toBe(1);
  expect(rejections()).toEqual([
    'round.once',
    'round.once',
    'round.once',
    'limits.round_cost',
    'policy.noise',
    'policy.clip_norm',
    'wrong_config',
    'wrong_config',
    'policy.privacy_unit',
    'round.epoch',
  ]);
  expect((await ledger()).spent_rho).toBe(afterHonest.spent_rho);

  // Fork the epoch. One round number under two epochs yields one contribution, and the node rejects the older epoch
  // once it has seen the newer one.
  coordinator.startEpoch();
  await eventually('a second epoch', () => coordinator.local.state.epoch?.body.epoch === 2);
  const second = coordinator.local.state.epoch;
  if (!second) throw new Error('no epoch');
  const newer = (change: Partial<RoundConfig>) =>
    announce(change, second.certificate, {
      epoch: second.body.epoch,
      epoch_hash: second.hash,
    });
  await offer(newer(numbered(10)), announce(numbered(10)), announce(numbered(11)));
  await releaseSlot(10);
  await eventually('the contribution under the newer epoch', () => received.size === 2);
  await ledger();
  await offer(announce(numbered(12)), announce(numbered(10)), newer(numbered(10)), old);
  expect(received.size).toBe(2);

  // Keep announcing rounds. Each fits the per-round limit, but only two more fit the budget. Kill the node in between,
  // including between a charge and its contribution.
  await ledger({ SECAGG_UNSAFE_CRASH_AT: 'before-send:contribution#2' });
  offers.push(newer(numbered(20)));
  await releaseSlot(20);
  await eventually('the crash', () => node.exit !== undefined);
  await startNode();
  await eventually('the charged contribution', () => received.size === 3);
  await ledger();
  for (let round = 21; round < 29; round++) await offer(newer(numbered(round)));
  await releaseSlot(21);
  await eventually('the last affordable contribution', () => received.size === 4);
  // Offer the last round only now, because the node may reject overlapping rounds in any order.
  await offer(newer(numbered(29)));
  expect((await node.client.status()).last_refusal).toMatchObject({ round: 29, code: 'budget_exhausted' });

  // The operator moves the node to another cluster, where round numbers restart. The same ledger still applies.
  await ledger({ SECAGG_CLUSTER: OTHER_CLUSTER });
  await offer(newer({ ...numbered(1), cluster: OTHER_CLUSTER }), newer({ ...numbered(2), cluster: OTHER_CLUSTER }));
  expect((await node.client.status()).last_refusal).toMatchObject({ round: 2, code: 'budget_exhausted' });

  // The forged outcomes refunded nothing, and the charges match the received contributions.
  const { spent_rho, open_rho } = await ledger();
  const paid = [...received.values()].map(({ config }) => computeRho(config, config.round === 1 ? 2 : 1));
  expect(received.size).toBe(4);
  expect([...received.values()].map(({ headers }) => headers.size)).toEqual([1, 1, 1, 1]);
  expect(spent_rho / paid.reduce((sum, rho) => sum + rho, 0)).toBeCloseTo(1, 6);
  expect(open_rho / (3 * ROUND_RHO)).toBeCloseTo(1, 3);

  // The history shows each round charged once. Any of the overlapping rounds may have been the last affordable one.
  const last = [...received.values()][3].config.round;
  const { entries, next_before } = await node.client.budgetHistory();
  expect(entries.map(({ round, kind }) => [round, kind]).reverse()).toEqual([
    [1, 'charged'],
    [1, 'corrected'],
    [2, 'charged'],
    [2, 'released'],
    [10, 'charged'],
    [20, 'charged'],
    [last, 'charged'],
  ]);
  expect(next_before).toBeNull();
  const page = await node.client.budgetHistory({ limit: 2, before: entries[2].id });
  expect(page.entries.map(({ round }) => round)).toEqual([2, 2]);
});
