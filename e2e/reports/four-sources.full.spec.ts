/** Four members call one model through four real sources, under their providers' ids, without aliases or tasks. */
import { execFileSync } from 'node:child_process';
import { type PublishedSignal } from '@secagg/client';
import { type Connection, type ScriptedCall } from '@secagg/testbed/sources/calls';
import { isSourceInstalled, sendCalls, type Source } from '@secagg/testbed/sources/send-calls';
import { freePort } from '@secagg/test-support/ports';
import { parse } from 'yaml';
import { json, secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';

interface Member extends Pick<ScriptedCall, 'model' | 'deployment'> {
  readonly source: Source;
  readonly successes: number;
  readonly failures: number;
}

type GatewayLines = Record<'litellm_shell' | 'litellm_config_yaml' | 'or_opentelemetry' | 'then_check', string[]>;

const MODEL = 'claude-sonnet-4-5';
const KEY = `${MODEL}:general`;
/** Failures return immediately, so they would lower the mean latency if it included them. */
const SUCCESS_DELAY_MS = 1500;
const MAX_STANDARD_ERRORS = 5;
const MEMBERS: readonly Member[] = [
  // This group has the name of the fleet's other model.
  { source: 'litellm-hook', model: 'gpt-4o', deployment: `anthropic/${MODEL}-20250929`, successes: 16, failures: 8 },
  { source: 'python-anthropic', model: `${MODEL}-20250929`, successes: 50, failures: 10 },
  { source: 'python-openai', model: `us.anthropic.${MODEL}-20250929-v1:0`, successes: 54, failures: 32 },
  { source: 'ai-6', model: 'anthropic/claude-sonnet-4.5', successes: 80, failures: 50 },
];
const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const SUCCESSES = sum(MEMBERS.map(({ successes }) => successes));
const CALLS = SUCCESSES + sum(MEMBERS.map(({ failures }) => failures));

let fleet: Fleet;
const nodes: { readonly url: string; readonly lines: GatewayLines }[] = [];

const parseArguments = (line: string): string[] => line.split(' #')[0].split(' ').slice(1);
function runExports(lines: readonly string[]): Record<string, string> {
  const script = [...lines.filter((line) => line.startsWith('export ')), 'env'].join('\n');
  const output = execFileSync('sh', ['-ec', script], { env: { PATH: process.env.PATH }, encoding: 'utf8' });
  return Object.fromEntries(
    [...output.matchAll(/^((?:OTEL|ROUTER_NODE)_\w+)=(.*)$/gm)].map(([, name, value]) => [name, value]),
  );
}

/**
 * This is the end-to-end test of `--owners one`. The large epsilon lets a few lost calls fail the test. The fleet has
 * no periods, because the sources do not follow the test's clock.
 */
async function startFleet(): Promise<void> {
  const options = `--models ${MODEL},gpt-4o --epsilon 300 --budget-epsilon 900`;
  await fleet.initialise({ policy: `--owners one --dev --nodes ${fleet.ids.join()}`, options });
  await fleet.startCoordinator();
  for (const id of fleet.ids) {
    const port = String(await freePort());
    const [joined] = await fleet.enrol([id], `--port ${port}`);
    const settings = { SECAGG_PORT: port, SECAGG_MAX_ROUND_RHO: '200', SECAGG_BUDGET_RHO: '200' };
    nodes.push({ url: (await fleet.startNode(id, settings)).url, lines: joined.connect_gateway as GatewayLines });
  }
}

/** Follows the lines that `secagg join` printed. */
async function connectSource(source: Source, lines: GatewayLines): Promise<Connection> {
  if (source !== 'litellm-hook') return { environment: runExports(lines.or_opentelemetry) };
  const { path } = await json(...parseArguments(lines.litellm_shell[1]), fleet.root, '--json');
  return {
    environment: runExports(lines.litellm_shell),
    hookFile: path as string,
    litellmConfig: parse(lines.litellm_config_yaml.join('\n')) as object,
  };
}

/** Returns how many milliseconds the application waited for each successful call. */
async function makeCalls({ source, successes, failures, ...names }: Member, index: number): Promise<number[]> {
  const calls = Array.from({ length: successes + failures }, (_, i): ScriptedCall => ({
    ...names,
    stream: i % 2 === 0,
    ...(i < failures
      ? { responses: [{ status: 503, message: 'Overloaded' }] }
      : { responses: ['An answer.'], delayMs: SUCCESS_DELAY_MS }),
  }));
  const { url, lines } = nodes[index];
  return (await sendCalls(source, url, calls, await connectSource(source, lines))).slice(failures);
}

const isInstalled = MEMBERS.every(({ source }) => isSourceInstalled(source));
if (!isInstalled) process.stderr.write('SKIPPED: not all four sources are installed (.ci/install-programs)\n');

(isInstalled ? describe : describe.skip)('a fleet with four sources and noise', () => {
  const nameChecks: Awaited<ReturnType<typeof secagg>>[] = [];
  let waitedMs: number[];
  let published: PublishedSignal;

  beforeAll(async () => {
    fleet = new Fleet(MEMBERS.map(({ source }) => source));
    await startFleet();
    waitedMs = (await Promise.all(MEMBERS.map(makeCalls))).flat();
    for (const [index, { lines }] of nodes.entries()) {
      process.chdir(fleet.at(fleet.ids[index]));
      nameChecks.push(await secagg(...parseArguments(lines.then_check[0])));
    }
    await fleet.runRound();
    published = (await fleet.node(fleet.ids[0]).client.signal()) as PublishedSignal;
  }, 600_000);
  afterAll(() => fleet.close());

  it.each([
    ['total_samples', CALLS, 4],
    ['success_rate', SUCCESSES / CALLS, 0.01],
  ] as const)('publishes the true %s', (field, truth, maxTolerance) => {
    const { unclamped, standard_errors: errors } = published.details[KEY];
    const tolerance = MAX_STANDARD_ERRORS * errors[field];
    expect(tolerance).toBeLessThan(maxTolerance);
    expect(Math.abs(unclamped[field] - truth)).toBeLessThan(tolerance);
  });

  it("publishes a latency between the provider's delay and the applications' wait", () => {
    const latency = published.signal.reward_signals[KEY].avg_latency;
    const tolerance = MAX_STANDARD_ERRORS * published.details[KEY].standard_errors.avg_latency;
    // The stated error grows with the slowest call, so the lower bound does not use it.
    expect(latency).toBeGreaterThan(SUCCESS_DELAY_MS / 1000 - 0.1);
    expect(latency).toBeLessThan(sum(waitedMs) / SUCCESSES / 1000 + tolerance);
  });

  it("shows each member's mapping with the printed command", () => {
    expect(nameChecks).toMatchObject(MEMBERS.map(() => ({ status: 0, out: expect.stringContaining(KEY) })));
  });
});
