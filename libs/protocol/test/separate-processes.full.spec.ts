/** Runs each router in a child process and the coordinator in this one. The tests share one fleet and run in order. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { buildSync } from 'esbuild';
import * as fc from 'fast-check';
import {
  type CoordinatorKeys,
  createSecureAggregationKeys,
  parseCoordinatorKeys,
  parseRouterKeys,
  type RunRoundOptions,
  SecureRewardAggregatorCoordinator,
} from '../src';
import { signRequest } from '../src/local/signed-requests';
import { type TransportRequest } from '../src/local/transport-messages';

const directory = mkdtempSync(join(tmpdir(), 'secagg-processes-'));
const script = join(directory, 'router.cjs');
const getKeyFile = (i: number): string => join(directory, `router-${i}.json`);
const RATES = [0.1, 0.2, 0.4, 0.9];
const PATIENT = { collectMs: 200_000, committeeMs: 200_000 };

const routers: ChildProcess[] = [];
const requests: string[] = [];
let savedCoordinator: string;
let keys: CoordinatorKeys;
let coordinator: SecureRewardAggregatorCoordinator;
/** Runs after the coordinator has handled a request and before the node receives the response. */
let afterRequest: (request: string) => Promise<void> | void = () => undefined;

const server = createServer((request, response) => {
  void (async () => {
    const body = await text(request);
    requests.push(body);
    const reply = await coordinator.handle(body);
    await afterRequest(body);
    response.end(reply);
  })().catch(() => response.destroy());
});

function restartCoordinator(): void {
  keys = parseCoordinatorKeys(savedCoordinator);
  coordinator = new SecureRewardAggregatorCoordinator(keys, { save: (json) => (savedCoordinator = json) });
}

async function startRouter(i: number): Promise<void> {
  routers[i] = fork(script, [getKeyFile(i), `http://127.0.0.1:${(server.address() as AddressInfo).port}`]);
  await once(routers[i], 'message');
}

async function killRouter(i: number): Promise<void> {
  const router = routers[i];
  if (router.signalCode !== null || router.exitCode !== null) return;
  router.kill('SIGKILL');
  await once(router, 'exit');
}

async function participate(i: number): Promise<unknown> {
  routers[i].send(RATES[i]);
  return (await once(routers[i], 'message'))[0];
}

async function runRound(participants: readonly number[], options: RunRoundOptions = PATIENT) {
  const [outcome, ...results] = await Promise.all([coordinator.runRound(options), ...participants.map(participate)]);
  for (const result of results) expect(result).toEqual({ signal: outcome.signal });
  return outcome;
}

/** Kills routers as soon as the open round has all contributions, which is before any committee work. */
function killAfterContributions(victims: readonly number[]): void {
  afterRequest = async (request) => {
    const isFull = [...keys.party.state.rounds.values()].at(-1)?.accepted.size === RATES.length;
    if (!isFull || JSON.parse(request).type !== 'contribution') return;
    afterRequest = () => undefined;
    await Promise.all(victims.map(killRouter));
  };
}

beforeAll(async () => {
  const workspace = join(__dirname, '../../..');
  buildSync({
    entryPoints: [join(__dirname, 'support/router-process.ts')],
    outfile: script,
    bundle: true,
    platform: 'node',
    define: { 'import.meta.url': '__filename' },
    tsconfig: join(workspace, 'tsconfig.base.json'),
  });
  symlinkSync(join(workspace, 'node_modules'), join(directory, 'node_modules'));
  const fleet = createSecureAggregationKeys(RATES.length, {
    catalogue: ['m:t'],
    owners: 'one',
    minParticipants: 3,
    unsafeNoNoise: true,
    periodMs: 0,
  });
  savedCoordinator = JSON.stringify(fleet.coordinator);
  fleet.routers.forEach((router, i) => writeFileSync(getKeyFile(i), JSON.stringify(router)));
  restartCoordinator();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  await Promise.all(RATES.map((_, i) => startRouter(i)));
});

afterAll(async () => {
  await Promise.all(routers.map((_, i) => killRouter(i)));
  server.closeAllConnections();
  server.close();
  rmSync(directory, { recursive: true, force: true });
});

it('reports an unavailable committee if no member is online', async () => {
  expect(await coordinator.runRound({ committeeMs: 50 })).toEqual({ signal: null, reason: 'committee_unavailable' });
});

it('gives every process the same verified mean', async () => {
  const { signal } = await runRound([0, 1, 2, 3]);
  expect(signal?.reward_signals['m:t']).toMatchObject({ success_rate: expect.closeTo(0.4, 4), total_samples: 400 });
});

it("never gives the coordinator a member's secret keys", () => {
  const decode = (base64: string): Buffer => Buffer.from(base64, 'base64');
  const bodies = requests.map((request) => decode(JSON.parse(request).body ?? ''));
  const known = Buffer.concat([decode(JSON.parse(savedCoordinator).secret), ...bodies]);
  expect(known.includes(Buffer.from(keys.party.context.identity.secretKey))).toBe(true);
  for (const i of RATES.keys()) {
    const { party, member } = parseRouterKeys(readFileSync(getKeyFile(i)));
    const seats = [...member!.state.seats.values()].flatMap(({ secrets }) => [secrets!.kemSecret, secrets!.voteSecret]);
    expect(seats.length).toBeGreaterThan(0);
    for (const secret of [party.identity.secretKey, ...seats]) expect(known.includes(Buffer.from(secret))).toBe(false);
  }
});

it('ignores replayed, altered and malformed messages during a round', async () => {
  const recorded = requests.map((request) => JSON.parse(request)).filter(({ type }) => type !== 'poll');
  // A router of the fleet sends them, because a stranger's messages would not reach the protocol.
  const sender = parseRouterKeys(readFileSync(getKeyFile(0)));
  const sign = (request: TransportRequest) => signRequest(sender, request, Date.now());
  const running = coordinator.runRound(PATIENT);
  const { open } = JSON.parse(await coordinator.handle(sign({ type: 'poll', party: sender.id })));
  if (!open) while (keys.party.state.rounds.size < 2) await new Promise((resolve) => setTimeout(resolve, 5));
  const round = [...keys.party.state.rounds.keys()].at(-1);
  const { steps } = keys.party;

  for (const request of recorded) await coordinator.handle(sign(request));
  const redirected = recorded.filter((request) => request.round).map((request) => sign({ ...request, round }));
  const altered = await fc.sample(fc.tuple(fc.constantFrom(...recorded), fc.nat(), fc.nat(7)), {
    seed: 1,
    numRuns: 200,
  });
  for (const [request, position, bit] of altered) {
    const body = Buffer.from(request.body, 'base64');
    body[position % body.length] ^= 1 << bit;
    await coordinator.handle(sign({ ...request, body: body.toString('base64') }));
  }
  const malformed = [
    undefined,
    '',
    '{',
    'x'.repeat(33 * 2 ** 20),
    ...(await fc.sample(fc.json(), { seed: 1, numRuns: 50 })),
  ];
  for (const message of [...redirected, ...malformed])
    expect(JSON.parse(await coordinator.handle(message))).toHaveProperty('error.code');
  expect(keys.party.steps).toBe(steps);

  // Deliver every later message twice.
  afterRequest = async (request) => void (JSON.parse(request).type === 'poll' || (await coordinator.handle(request)));
  await Promise.all([0, 1, 2, 3].map(participate));
  expect((await running).signal).toMatchObject({ aggregation_round: 2, participant_count: 4 });
});

it('completes a round in which a member is killed', async () => {
  killAfterContributions([0]);
  routers[0].send(RATES[0]);
  const { signal } = await runRound([1, 2, 3]);
  expect(signal?.reward_signals['m:t'].success_rate).toBeCloseTo(0.4, 4);
  expect(routers[0].signalCode).toBe('SIGKILL');
});

it('continues after a member and the coordinator restart', async () => {
  restartCoordinator();
  await startRouter(0);
  // Without router 1, the round needs the seat that router 0 restored from its file.
  killAfterContributions([1]);
  routers[1].send(RATES[1]);
  expect((await runRound([0, 2, 3])).signal).toMatchObject({ aggregation_round: 4, participant_count: 4 });
});

it('decrypts nothing if two members are killed', async () => {
  await startRouter(1);
  killAfterContributions([0, 1]);
  for (const i of [0, 1]) routers[i].send(RATES[i]);
  const outcome = await runRound([2, 3], { ...PATIENT, committeeMs: 1500 });
  expect(outcome).toEqual({ signal: null, reason: 'committee_unavailable' });
});
