/** Measures how much of the time before its slot a node without quotas needs to prepare a round from a full store. */
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { SCORES_PER_PAIR } from '@secagg/schema/internal/layout/select-scores';
import { REQUESTS_PER_PAIR, ROWS_PER_NODE } from '@secagg/schema/internal/layout/signed-pairs';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type Benchmark, shareRun } from '../benchmark';
import { prepareContributions } from '../http/contributions';
import { connectRouters } from '../owners/fleet';
import { GATEWAY_NODE } from './fleet';
import { type Gateway, useGateway } from './gateway';
import { GatewayTraffic, type Observation } from './traffic';

const CAPACITY = 2 * ROWS_PER_NODE;
const BATCH_SIZE = 1000;
const DEFAULT_PREPARE_MS = 2000;
/** The node gets this much more time than by default, so that a preparation that is too slow can be measured too. */
const EXTRA_MS = 30_000;
const DURATION_MS = 65_000;
const DEVIATIONS = 6;
/** The documentation promises that 0.6 cores suffice with few names, and a whole core with the extra time otherwise. */
const FEW_NAMES = { target: 0.6, stretch: 0.2 };
const MANY_NAMES = { target: 2.4, stretch: 1 };

type GetNames = (row: number) => Partial<Observation>;
type StartedRound = Awaited<ReturnType<Gateway['fleet']['startRound']>>;

const lengthen = (name: string): string => name.padEnd(190, '-x');

async function fillStore(gateway: Gateway, getNames: GetNames): Promise<void> {
  const values = { model: gateway.traffic.models[0].model, task: GENERAL_TASK, success: true, latency_s: 1 };
  for (let first = 0; first < CAPACITY; first += BATCH_SIZE) {
    const createRow = (i: number): object => ({
      ...values,
      ...(i % 50 === 0 && { quality: 1 }),
      ...getNames(first + i),
    });
    await gateway.call(
      '/v1/observations',
      Array.from({ length: BATCH_SIZE }, (_, i) => createRow(i)),
    );
  }
  // With a name for each row, the status can take longer than the client's default timeout.
  const response = await fetch(`${await gateway.node.url}/v1/status`);
  if (!response.ok) throw new Error(`the status failed: ${await response.text()}`);
  const { waiting } = ((await response.json()) as { observations: { waiting: number } }).observations;
  if (waiting !== CAPACITY) throw new Error(`expected ${CAPACITY} waiting rows, got ${waiting}`);
}

/** Starts a round. Its `ratio` is the node's CPU time from `cpuBeforeMs` until it is ready, divided by the default slot. */
async function prepareRound(gateway: Gateway, cpuBeforeMs: number): Promise<{ started: StartedRound; ratio: number }> {
  const { fleet, loggedAtMs } = gateway;
  const waitForLog = (message: string): Promise<number> =>
    fleet.waitFor(`"${message}"`, GATEWAY_NODE, DURATION_MS, () => Promise.resolve(loggedAtMs.get(message)));
  loggedAtMs.clear();
  const started = await fleet.startRound({ force: true });
  const announcedAtMs = performance.now();
  await waitForLog('contribution prepared');
  const cpuMs = gateway.readCpuMs() - cpuBeforeMs;
  const slotMs = (await waitForLog('contribution acknowledged')) - announcedAtMs - EXTRA_MS;
  return { started, ratio: cpuMs / slotMs };
}

/** Lets the other routers contribute. Throws unless the node's part of the audited sum has the expected requests. */
async function publishRound({ fleet }: Gateway, { round, ...open }: StartedRound, expected: number): Promise<void> {
  const { bodies, sum } = prepareContributions(fleet.view, open, fleet.routers, { requests: 1000 });
  for (const body of bodies) await fleet.api.contribute(fleet.cluster, round, body);
  await fleet.untilPublished(round);
  const audited = await fleet.audit(round);
  if (audited.kind !== 'opened' || audited.sums[0].size !== bodies.length + 1)
    throw new Error("expected the round to include the gateway's node");
  const { layout, privacy } = roundConfigMessage.decode(open.announcement.body);
  const f = layout.fields.findIndex(({ name }) => name === 'samples');
  const { scale } = layout.fields[f];
  const actual = (audited.sums[0].values[f] - sum[f]) / scale;
  const deviation = Math.sqrt(privacy.noise_variance_numerator / privacy.noise_variance_denominator) / scale;
  if (Math.abs(actual - expected) > DEVIATIONS * deviation)
    throw new Error(`expected about ${expected} requests, got ${Math.round(actual)}`);
}

/** The first round aborts, because only the node contributes. The retry is also charged for returning that round's rows. */
async function measureRatios(gateway: Gateway, getNames: GetNames): Promise<{ first: number; retry: number }> {
  const { fleet } = gateway;
  const markMs = await gateway.readMarkMs();
  await fillStore(gateway, getNames);
  await connectRouters(fleet, markMs);
  const first = await prepareRound(gateway, gateway.readCpuMs());
  const cpuBeforeAbortMs = gateway.readCpuMs();
  await fleet.waitForOutcome(first.started.round, Infinity);
  await connectRouters(fleet, markMs);
  const retry = await prepareRound(gateway, cpuBeforeAbortMs);
  await publishRound(gateway, retry.started, getNames(0).model === undefined ? REQUESTS_PER_PAIR.several : 0);
  return { first: first.ratio, retry: retry.ratio };
}

function defineRows(name: string, targets: typeof FEW_NAMES, getNames: GetNames): Benchmark[] {
  return [undefined, SCORES_PER_PAIR].flatMap((scoresPerPair) => {
    const run = shareRun(({ scripts }) => {
      const settings = { scoresPerPair, prepareMs: DEFAULT_PREPARE_MS + EXTRA_MS };
      // A single pair has the shortest slot, and the most uncounted rows.
      const options = { traffic: new GatewayTraffic([1]), quotas: false, durationMs: DURATION_MS, settings };
      return useGateway(scripts, options, (gateway) => measureRatios(gateway, getNames));
    });
    return (['first', 'retry'] as const).map((attempt): Benchmark => ({
      name: `slot_${name}_${scoresPerPair === undefined ? 'plain' : 'scores'}_${attempt}_ratio`,
      ...targets,
      measure: async (bench) => (await run(bench))[attempt],
    }));
  });
}

export const slotBenchmarks: readonly Benchmark[] = [
  ...defineRows('signed', FEW_NAMES, () => ({})),
  ...defineRows('labels', MANY_NAMES, (row) => ({ task: lengthen(`label-${row}`) })),
  ...defineRows('unlisted', MANY_NAMES, (row) => ({ model: lengthen(`model-${row}`) })),
];
