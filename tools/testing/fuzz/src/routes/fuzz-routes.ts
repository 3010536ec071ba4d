/** Fuzzes the HTTP routes of a coordinator and a node, each running in its own process. */
import { connect } from 'node:net';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Launcher } from '@secagg/fixtures/launcher';
import { random, UnsafeDraw } from '@secagg/test-support/random';
import { type Bytes } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { fleetDocumentsMessage } from '@secagg/schema/internal/messages/fleet';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import { problems } from '@secagg/schema/internal/problems';
import { CoordinatorClient } from '@secagg/client';
import { FleetFiles } from '@secagg/fixtures/fleet';
import { listRoutes, type OpenApiDocument } from '@secagg/fixtures/operations';
import { RECOMMENDED_FLEET_TERMS } from '@secagg/fixtures/recommended';
import { verifyEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { clusterTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { verifyAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { eventually } from '@secagg/test-support/wait';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { type Finding, type Result, TargetReport } from '../fuzz';
import { type Fixture, getMessages } from '../fixture';
import { makeRequest, type RawRequest, type Route, type Subjects } from './requests';

const CONNECTIONS = 8;
/** Memory limit per service. A service needs about 150 MB, and the limit leaves headroom for buffering 33 MB bodies. */
const MEMORY_MB = 1200;

export interface RouteOptions {
  readonly seed: string;
  readonly inputs: number;
  readonly from: number;
  /** The directory that contains the built apps. */
  readonly scripts: string;
  /** Fuzz only services whose name contains this text. */
  readonly only?: string;
}

export async function fuzzRoutes(
  fixture: Fixture,
  options: RouteOptions,
  onResult: (result: Result) => void,
): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'secagg-fuzz-'));
  const launcher = new Launcher();
  try {
    const { services, subjects } = await start(folder, launcher, options.scripts, fixture);
    for (const service of services) {
      const name = `${service.name} routes`;
      if (name.includes(options.only ?? '')) onResult(await fuzzService(name, service, subjects, options));
    }
  } finally {
    await launcher.killAll();
    rmSync(folder, { recursive: true, force: true });
  }
}

async function fuzzService(
  name: string,
  service: ServiceProcess,
  subjects: Subjects,
  { seed, inputs, from }: RouteOptions,
): Promise<Result> {
  const port = await service.port;
  const headers = { authorization: `Bearer ${subjects.token}` };
  const description = await fetch(`${await service.url}/openapi.json`, { headers });
  const served = listRoutes((await description.json()) as OpenApiDocument<Pick<Route, 'parameters'>>);
  // Skip the event stream, which never finishes.
  const routes = served.filter(({ path }) => path !== '/v1/priors/events');
  const report = new TargetReport(name);
  let finding: Finding | undefined;
  let next = from;
  const end = from + Math.ceil(inputs / 2);
  const connection = async (): Promise<void> => {
    while (next < end && !finding) {
      const index = next++;
      const request = makeRequest(routes, subjects, new UnsafeDraw(`${seed} ${name} ${index}`));
      const started = performance.now();
      const answer = await exchange(port, request);
      report.add(index, performance.now() - started, answer ? getRejection(answer) : 'timeout');
      const problem = checkProcess(service, index) ?? checkResponse(request, answer);
      if (problem === undefined) continue;
      const input = Buffer.from(request.bytes.subarray(0, 100_000)).toString('hex');
      finding ??= { target: name, index, problem, input };
    }
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, connection));
  report.peakMemoryMb = service.memoryMb('VmHWM');
  return { report, finding };
}

function checkProcess(service: ServiceProcess, index: number): string | undefined {
  if (!service.isRunning) return `the process exited:\n${service.readLogTail()}`;
  const memory = index % 500 === 0 ? (service.memoryMb('VmHWM') ?? 0) : 0;
  return memory > MEMORY_MB ? `peak memory is ${Math.round(memory)} MB (limit: ${MEMORY_MB} MB)` : undefined;
}

function getRejection({ status, body }: RawResponse): string | undefined {
  if (status === 0) return 'closed';
  return status < 400 ? undefined : (getProblemCode(body) ?? `http_${status}`);
}

/** The response to one request. */
interface RawResponse {
  /** 0 if the connection closed without a response. */
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

const TIMEOUT_MS = 20_000;
/** How long the client keeps the connection open after sending a truncated request. */
const LINGER_MS = 20;

/** Sends raw bytes over a new connection. Resolves to undefined on timeout. */
function exchange(port: number, { bytes, cut }: RawRequest): Promise<RawResponse | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true });
    const chunks: Buffer[] = [];
    const settle = (answer: RawResponse | undefined) => {
      clearTimeout(timer);
      socket.destroy();
      resolve(answer);
    };
    const timer = setTimeout(() => settle(undefined), TIMEOUT_MS);
    socket.on('data', (chunk: Buffer) => chunks.push(chunk));
    // A server that rejects a large body closes the connection while the client is still sending.
    for (const event of ['error', 'end', 'close']) socket.on(event, () => settle(parseResponse(Buffer.concat(chunks))));
    socket.write(bytes, () => {
      if (cut) setTimeout(() => socket.end(), LINGER_MS);
    });
  });
}

function parseResponse(bytes: Buffer): RawResponse {
  const text = bytes.toString('latin1');
  // Skip any 1xx responses that precede the final response.
  const final = text.replace(/^(HTTP\/1\.1 1\d\d [^]*?\r\n\r\n)+/, '');
  const end = final.indexOf('\r\n\r\n');
  const head = end < 0 ? final : final.slice(0, end);
  return {
    status: Number(/^HTTP\/1\.1 (\d{3})/.exec(head)?.[1] ?? 0),
    type: /^content-type: *([^\r\n]*)/im.exec(head)?.[1] ?? '',
    body: end < 0 ? '' : final.slice(end + 4),
  };
}

/** Describes what is wrong with a response, or returns undefined if it is acceptable. */
export function checkResponse({ bytes, cut }: RawRequest, response?: RawResponse): string | undefined {
  if (!response) return `no response within ${TIMEOUT_MS} ms`;
  const { status, type, body } = response;
  if (status === 0) return cut || bytes.length > 2 ** 20 ? undefined : 'the connection closed without a response';
  if (status < 400) return undefined;
  const start = Buffer.from(bytes.subarray(0, 20)).toString();
  // OTLP defines its own error format.
  const isOtlp = /^POST \/v1\/(traces|logs)\b/.test(start) && /^application\/(json|x-protobuf)/.test(type);
  if (isOtlp || start.startsWith('HEAD ')) return status === 500 ? 'responded with status 500' : undefined;
  if (!type.startsWith('application/problem+json'))
    return `status ${status}: expected application/problem+json, got '${type}'`;
  const code = getProblemCode(body);
  if (code === undefined) return `status ${status} without a known code: ${body.slice(0, 200)}`;
  return code === 'internal' ? 'responded with the problem code "internal"' : undefined;
}

/** Returns the code of a problem document, or undefined if the code is missing or unknown. */
function getProblemCode(body: string): string | undefined {
  const found = /"code":"([a-z_]+)"\}/.exec(body)?.[1];
  return found !== undefined && Object.hasOwn(problems, found) ? found : undefined;
}

const UNLIMITED = Number.MAX_SAFE_INTEGER;

/**
 * Starts a local coordinator and node, opens a round, and builds messages that they accept.
 * @param scripts the directory that contains the built apps
 */
async function start(folder: string, launcher: Launcher, scripts: string, fixture: Fixture) {
  const fleet = new FleetFiles({ name: 'fuzz', folder });
  const { cluster } = fleet;
  fleet.enrol('coordinator', ['coordinator']);
  const member = fleet.enrol('member', ['committee', 'router']);
  fleet.writeStoreKey(member.id);
  const operator = fleet.certify('operator', ['operator']);
  const routers = ['router-0', 'router-1'].map((id) => fleet.certify(id, ['router']));
  const pairs = { models: ['m'], tasks: ['t', 'u'], maxRequests: 1000, proofs: false };
  fleet.signDocuments({
    protocol_versions: RECOMMENDED_FLEET_TERMS.protocol_versions,
    clusters: [
      clusterTerms(cluster, {
        min_participants_per_group: 2,
        max_round_rho_units: UNLIMITED,
        budget_rho_units: UNLIMITED,
        privacy_units: ['request'],
        layout: createSignedLayout({ input: 'signals', pairs }),
      }),
    ],
    committee: { candidates: [member.id], size: 1, threshold: 1 },
  });
  fleet.writeDocuments();
  const launch = (name: string, config: string) => launcher.start(name, join(scripts, name, 'main.js'), config);
  const token = fleet.writeLogin('fuzz', 'operator');
  // Raise the rate limits, which would otherwise reject most inputs before they are parsed.
  const limits = {
    perAddressPerSecond: 1_000_000,
    perAddressBurst: 10_000_000,
    perRouterPerSecond: 1_000_000,
    perRouterBurst: 10_000_000,
  };
  const plan = {
    cluster,
    models: pairs.models,
    minParticipantsPerGroup: 2,
    maxParticipants: 8,
    privacy: { unit: 'request', rho: 0.1 },
    sendDelayMs: 0,
    durationMs: 3_600_000,
  };
  const settings = { loginsFile: fleet.at('logins'), limits, clusters: [plan] };
  const coordinator = launch('coordinator', fleet.configureCoordinator(settings));
  const url = await coordinator.url;
  const node = launch('router-node', fleet.configureRouter(member.id, url, { maxObservations: 50_000 }));
  await node.url;
  const client = new CoordinatorClient({ url });
  try {
    await eventually('an epoch', async () => (await client.currentEpoch()) !== undefined);
    const request = fleet.request(operator, { action: 'start-round', cluster });
    const open = await client.startRound(cluster, request);
    const { round: number, round_time_ms } = roundConfigMessage.decode(open.announcement.body);
    const epoch = verifyEpoch(fleet.view, open.epoch_certificate, round_time_ms);
    const round = verifyAnnouncement(fleet.view, epoch, open.announcement);
    const contributions = routers.map(
      (router) => buildContribution(round, router, new Float64Array(round.dimension), random, Date.now()).bytes,
    );
    const accepted: Record<string, Bytes[] | undefined> = {
      'contribution-body': contributions,
      'open-round': [openRoundMessage.encode(open)],
      signed: [signedMessage.encode(request)],
      'fleet-documents': [fleetDocumentsMessage.encode(fleet.documents)],
      'freshness-proof': [freshnessProofMessage.encode(fleet.statement())],
    };
    const seeds = (type: string) => [...(accepted[type] ?? []), ...getMessages(fixture, type)];
    return { services: [coordinator, node], subjects: { cluster, round: number, token, seeds } };
  } finally {
    await client.close();
  }
}
