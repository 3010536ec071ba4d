/** Follows "A Python client" in docs/reference/api.md, with a local fleet that one command starts. */
import { type ChildProcess, execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { listRoutes, type OpenApiDocument } from '@secagg/fixtures/operations';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { findFreePorts } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_OPTIONS, sendContributions } from '@secagg/testbed/held-round';
import { fetchWithToken, findNodeToken } from '@secagg/testbed/node-token';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';

const PYTHON_BIN = join(homedir(), '.cache/secagg-tools/python-client/bin');
const hasGenerator = existsSync(join(PYTHON_BIN, 'openapi-python-client'));
if (!hasGenerator) console.error('openapi-python-client is not installed, so the Python clients are NOT tested');

const WAIT_MS = 300_000;
const NODES = 6;
const DOCUMENTED_URL = 'http://127.0.0.1:8500';
const TRUTH = { success_rate: 0.9, avg_latency: 8, quality_score: 0.8, cost_efficiency: 2e-5 };

const section = readFileSync(join(__dirname, '../../docs/reference/api.md'), 'utf8').split('## A Python client')[1];
const readExample = (language: string, url: string): string =>
  section.split(`\`\`\`${language}\n`)[1].split('\n```')[0].replace(DOCUMENTED_URL, url);

/** The output of `generated_clients.py`. */
interface Report {
  readonly operations: readonly [node: string[], coordinator: string[]];
  readonly results: readonly { entry: typeof TRUTH; errors: typeof TRUTH; withheld: string[] }[];
  readonly vector_error: string;
}

jest.setTimeout(2 * WAIT_MS);

(hasGenerator ? describe : describe.skip)('the generated Python clients', () => {
  let cwd: string;
  let fleet: ChildProcess | undefined;
  let urls: string[];
  let report: Report;

  function run(command: string, ...args: string[]): Promise<{ stdout: string }> {
    const PATH = `${PYTHON_BIN}${delimiter}${process.env.PATH}`;
    return promisify(execFile)(command, args, {
      cwd,
      env: {
        ...process.env,
        PATH,
        PYTHONPATH: cwd,
        no_proxy: '*',
        ROUTER_NODE_TOKEN: findNodeToken(join(cwd, 'fleet')),
      },
    });
  }

  beforeAll(async () => {
    cwd = mkdtempSync(join(tmpdir(), 'secagg-python-'));
    const clock = new ShiftedClock();
    const port = await findFreePorts(1 + NODES);
    urls = Array.from({ length: 1 + NODES }, (_, i) => `http://127.0.0.1:${port + i}`);
    const [coordinator, ...nodes] = urls;
    const secagg = (line: string) =>
      promisify(execFile)(process.execPath, [findShippedProgram('cli'), ...line.split(' ')], {
        cwd,
        env: { ...process.env, ...clock.environment },
      });

    const [, declarations] = /`(--signal-.*?)`/.exec(section) ?? [];
    const up = secagg(
      `fleet up trial --local --models gpt-4 --input signals --readers anyone ${declarations} --coordinator ${coordinator}`,
    );
    fleet = up.child;
    let log = '';
    for (const stream of [fleet.stdout, fleet.stderr]) stream?.on('data', (text: string) => (log += text));
    await Promise.race([
      up,
      eventually('the fleet is up', () => log.includes('is up at') || fleet?.exitCode !== null, WAIT_MS),
    ]);

    await run('sh', '-c', readExample('bash', nodes[0]));
    await run('sh', '-c', readExample('bash', coordinator).replace('secagg_node', 'secagg_coordinator'));
    for (const url of nodes) await run('python', '-c', readExample('python', url));
    const directory = join(cwd, 'fleet');
    const senders = nodes.map((url) => ({ url, directory }));
    await Promise.all([secagg(`round start --wait ${HELD_ROUND_OPTIONS}`), sendContributions(clock, senders, 1)]);
    await eventually(
      'the node has the result',
      async () => (await fetchWithToken(directory, `${nodes[0]}/v1/signal`)).ok,
      WAIT_MS,
    );
    const { stdout } = await run('python', join(__dirname, '../support/generated_clients.py'), nodes[0], coordinator);
    report = JSON.parse(stdout) as Report;
  });

  afterAll(async () => {
    if (fleet?.kill()) await once(fleet, 'close');
    rmSync(cwd, { recursive: true, force: true });
  });

  it.each(Object.keys(TRUTH) as (keyof typeof TRUTH)[])('read the true %s from both services', (measure) => {
    expect(report.results).toHaveLength(3);
    for (const { entry, errors, withheld } of report.results) {
      expect(withheld).toEqual([]);
      expect(errors[measure]).toBeLessThan(TRUTH[measure] / 50);
      expect(Math.abs(entry[measure] - TRUTH[measure])).toBeLessThan(6 * errors[measure]);
    }
  });

  it('print the result in the documented program', async () => {
    const nextSignal = readExample('python', urls[1]).replace('"aggregation_round": 1', '"aggregation_round": 2');
    expect((await run('python', '-c', nextSignal)).stdout).toMatch(/'gpt-4:general': .*'cost_efficiency'/);
  });

  it('have every operation that does not require CBOR', async () => {
    type Operation = { operationId: string; requestBody?: { content: object } };
    for (const [i, url] of [urls[1], urls[0]].entries()) {
      const document = (await (
        await fetchWithToken(join(cwd, 'fleet'), `${url}/openapi.json`)
      ).json()) as OpenApiDocument<Operation>;
      const expected = listRoutes(document)
        .filter(({ requestBody }) => !requestBody || 'application/json' in requestBody.content)
        .map(({ operationId }) => operationId.replaceAll('-', '_'));
      expect(report.operations[i].toSorted()).toEqual(expected.toSorted());
    }
  });

  it('send a vector, which a fleet of signals rejects', () => {
    expect(report.vector_error).toContain('vector');
  });
});
