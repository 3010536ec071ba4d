/**
 * Runs a round of 300 routers and 30 pairs in the guide's deployment, with one nginx worker and members on slow links.
 * The committee's deadlines have their defaults, so the spec needs an idle machine. It prints the round's traffic for
 * tools/studies/scaling.md.
 */
import { readFileSync } from 'node:fs';
import { setImmediate as yieldToEventLoop, setTimeout as pause } from 'node:timers/promises';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { verifyEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type VerifiedRound, verifyAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { type RewardObservation } from '@secagg/schema';
import { readProofMessage } from '@secagg/schema/internal/messages/read-proof';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { eventually, forEachConcurrently } from '@secagg/test-support/wait';
import { type HeldRound } from '@secagg/testbed/held-round';
import {
  canRunNginx,
  getCertificatePath,
  type LoggedRequest,
  readAccessLog,
  readErrorLog,
} from '@secagg/testbed/nginx';
import { parseAnyInvitation } from '../../apps/cli/src/invitation-format/short-invitation';
import { LightRouter } from '../../apps/router-node/test/support/light-router';
import { Fleet } from '../support/fleet';
import { deployBehindNginx, joinNode } from '../support/production-layout';
import { startSlowLink } from '../support/slow-link';

const listNames = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}-${i}`);

const ROUTERS = 300;
const MEMBERS = listNames('member', 7);
const NODES = [...MEMBERS, 'router'];
const LIGHT = listNames('light', ROUTERS - NODES.length);
const MODELS = listNames('model', 10);
const TASKS = ['chat', 'code', 'general'];
const MEMBER_MBITS = 2;
const REQUESTS_PER_PAIR = 10;
/** Only guards against hangs. */
const LIMIT_MS = 1_200_000;

/** Eight of each pair's ten requests succeed. */
const ROWS: RewardObservation[] = MODELS.flatMap((model) =>
  TASKS.flatMap((task) =>
    Array.from({ length: REQUESTS_PER_PAIR }, (_, i) => ({ model, task, success: i < 8, latency_s: 2 })),
  ),
);

const findParty = ({ signature }: LoggedRequest): string =>
  String(readProofMessage.decode(new Uint8Array(Buffer.from(signature, 'base64url'))).party);
const findRoute = ({ uri }: LoggedRequest): string =>
  uri.replace(/\?.*/, '').replace(/.*\//, '').replace(/^\d+$/, 'status');

function describeTraffic(requests: readonly LoggedRequest[]): string {
  const totals = new Map<string, { count: number; sent: number; received: number; largest: number }>();
  for (const request of requests) {
    for (const name of ['all', findRoute(request)]) {
      const { count = 0, sent = 0, received = 0, largest = 0 } = totals.get(name) ?? {};
      const { sentBytes, receivedBytes } = request;
      totals.set(name, {
        count: count + 1,
        sent: sent + sentBytes,
        received: received + receivedBytes,
        largest: Math.max(largest, sentBytes),
      });
    }
  }
  const toMb = (bytes: number): string => `${(bytes / 1e6).toFixed(2)} MB`;
  const lines = [...totals].map(
    ([name, { count, sent, received, largest }]) =>
      `${name}: ${count} requests, sent ${toMb(sent)} (at most ${toMb(largest)} each), received ${toMb(received)}`,
  );
  return lines.join('\n');
}

(canRunNginx() ? describe : describe.skip)('when the coordinator restarts after a round of 300 routers', () => {
  let fleet: Fleet;
  let lightNeeds: string[];
  let requests: LoggedRequest[];
  let coordinatorLog: string;

  async function startRealNodes(): Promise<void> {
    const proxyPort = Number(new URL(fleet.url).port);
    // The layout shortens the polls, so restore the defaults.
    const settings = { SECAGG_POLL_WAIT_MS: '25000', SECAGG_RETRY_MAX_MS: '5000' };
    for (const id of NODES) {
      const link = await startSlowLink(proxyPort, MEMBER_MBITS);
      fleet.services.onClose(() => link.stop());
      await joinNode(fleet, id);
      const connection = {
        SECAGG_COORDINATOR_URL: `https://127.0.0.1:${link.port}`,
        NODE_EXTRA_CA_CERTS: getCertificatePath(fleet.root),
      };
      await fleet.startNode(id, { ...settings, ...connection }, findShippedProgram);
    }
  }

  async function startLightRouters(): Promise<LightRouter[]> {
    const readInvitation = (id: string) =>
      parseAnyInvitation(readFileSync(fleet.directory.at('invitations', `${id}.txt`), 'utf8'));
    const routers = LIGHT.map((id) => new LightRouter(id, fleet.url, readInvitation(id)));
    fleet.services.onClose(() => Promise.all(routers.map((router) => router.stop())));
    await forEachConcurrently(routers, 8, (router) => router.enrol());
    return routers;
  }

  async function readFleet() {
    return verifyFleet(fleet.directory.authority().publicKey, await fleet.client.fleet());
  }

  async function verifyRound({ config }: HeldRound): Promise<VerifiedRound> {
    const open = await fleet.client.openRound(fleet.cluster, {
      after: config.round - 1,
      router: 'held-round',
      waitMs: 0,
    });
    if (!open) throw new Error('the round is no longer open');
    const view = await readFleet();
    return verifyAnnouncement(view, verifyEpoch(view, open.epoch_certificate, config.round_time_ms), open.announcement);
  }

  /** A skip makes every router appear inactive until it has polled again. */
  async function skipPeriod(): Promise<void> {
    fleet.clock.advance(6 * HOUR_MS);
    const countActive = async (): Promise<number> => {
      const headers = { authorization: `Bearer ${fleet.token}` };
      const metrics = await (await fetch(`${fleet.coordinator?.url}/metrics`, { headers })).text();
      return Number(/^federation_nodes_active (\d+)$/m.exec(metrics)?.[1]);
    };
    await eventually('every router to poll again', async () => (await countActive()) >= ROUTERS, 120_000);
  }

  beforeAll(async () => {
    fleet = new Fleet(NODES);
    fleet.program = findShippedProgram;
    const options = `--models ${MODELS.join()} --tasks ${TASKS.join()} --nodes ${[...NODES, ...LIGHT].join()}`;
    // One process builds most of the proofs, so the round stays open until it is full.
    const plan = { durationMs: LIMIT_MS, maxParticipants: ROUTERS, trigger: { kind: 'manual' } };
    await deployBehindNginx(fleet, `--owners several ${options}`, { plan, config: {} });
    const routers = await startLightRouters();
    await startRealNodes();
    const isAdmitted = async (id: string) => (await readFleet()).certificates.has(id as never);
    for (const id of [NODES.at(-1), LIGHT.at(-1)])
      await eventually('the admissions', () => isAdmitted(String(id)), LIMIT_MS);
    await forEachConcurrently(routers, 8, (router) => router.startPolling(fleet.cluster));
    await fleet.waitForNodes(ROUTERS);
    await fleet.waitForPolicy(NODES);
    for (const id of NODES) await fleet.node(id).client.postObservations(ROWS);

    await skipPeriod();
    const held = await fleet.startRound();
    const earlier = readAccessLog(fleet.root).length;
    const earlierLog = String(fleet.coordinator?.log()).length;
    const round = await verifyRound(held);
    for (const router of routers) {
      router.prepare(round, ROWS);
      await yieldToEventLoop();
    }
    await held.send(NODES.map((id) => fleet.node(id).client));
    const sentMs = performance.now();
    const following = Promise.all(routers.map((router) => router.contribute(round)));
    const readPhase = async () =>
      (await fleet.client.roundStatus(fleet.cluster, held.number, { waitMs: 25_000 }))?.phase;
    await eventually(
      'the end of the round',
      async () => /published|aborted|undecided/.test(`${await readPhase()}`),
      LIMIT_MS,
    );
    expect(await readPhase()).toBe('published');
    const publishedMs = performance.now();

    // Interrupt the members' downloads, and the polls of all routers.
    await pause(10_000);
    const port = new URL(String(fleet.coordinator?.url)).port;
    await fleet.coordinator?.stop();
    coordinatorLog = String(fleet.coordinator?.log()).slice(earlierLog);
    const { url } = fleet;
    await fleet.startCoordinator({ SECAGG_LIMITS_TRUSTED_PROXIES: '1', SECAGG_PORT: port });
    fleet.url = url;

    lightNeeds = await following;
    const attestedMs = performance.now();
    for (const id of NODES) await fleet.waitUntilSettled(id, held.number);
    requests = readAccessLog(fleet.root).slice(earlier);
    coordinatorLog += String(fleet.coordinator?.log());
    const toSeconds = (ms: number): number => Math.round(ms / 1000);
    const times = `published after ${toSeconds(publishedMs - sentMs)} s, and attested ${toSeconds(attestedMs - publishedMs)} s later`;
    process.stdout.write(`${times}\n${describeTraffic(requests)}\n`);
  }, 2 * LIMIT_MS);
  afterAll(() => fleet.close(), LIMIT_MS);

  it('counts every router and its requests', async () => {
    const { signal } = await fleet.readResult(1);
    const pairs = Object.values(signal.reward_signals);
    const getMean = (values: number[]): number => values.reduce((sum, value) => sum + value) / values.length;
    expect(signal.participant_count).toBe(ROUTERS);
    expect(pairs).toHaveLength(30);
    expect(getMean(pairs.map((pair) => pair.total_samples)) / (ROUTERS * REQUESTS_PER_PAIR)).toBeCloseTo(1, 1);
    expect(getMean(pairs.map((pair) => pair.success_rate))).toBeCloseTo(0.8, 1);
  });

  it('never runs out of connections, or copies a transcript to the disk', () => {
    expect(readErrorLog(fleet.root).match(/.*temporary file.*\/(transcript|presence) .*/g)).toBeNull();
    expect(readErrorLog(fleet.root).match(/.*(\[(alert|crit|emerg)\]|worker_connections).*/g)).toBeNull();
    expect(requests.filter(({ status }) => status === 500)).toEqual([]);
  });

  it('sends the transcript only to members', () => {
    const readers = new Set(requests.filter((request) => findRoute(request) === 'transcript').map(findParty));
    expect(readers.size).toBeGreaterThanOrEqual(3);
    expect(MEMBERS).toEqual(expect.arrayContaining([...readers]));
    expect(new Set(lightNeeds)).toEqual(new Set(['attested outcome']));
  });

  it('does not treat downloading members as unresponsive', () => {
    expect(coordinatorLog).toContain('round-published');
    expect(coordinatorLog.match(/.*unresponsive.*/g)).toBeNull();
  });

  it.each(NODES)('lets %s settle the round by its attested outcome', (id) => {
    expect(fleet.node(id).log()).toContain('round settled by its attested outcome');
  });
});
