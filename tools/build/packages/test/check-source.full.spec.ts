/** Runs `secagg check-source` from the packed package, with its examples and with faulty scripts. */
import { execFile } from 'node:child_process';
import { copyFileSync, existsSync, mkdtempSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { needsPosix } from '@secagg/test-support/platform';
import { readGuideBlocks, readGuideCommands } from '@secagg/testbed/guide';
import { workspace } from './examples';
import { usePackedProject } from './packed-project';

interface Report {
  readonly cases: { case: string; checks: { check: string; counted: string; result: string; remedy?: string }[] }[];
}

const PYTHON_BIN = join(homedir(), '.cache/secagg-tools/instrumentations/bin');
const GUIDE = ['connect-a-gateway', 'Check your instrumentation'] as const;
const HAS_SIGNALS = process.platform !== 'win32';
const project = usePackedProject(['secagg']);

function secagg(args: string[], variables = {}): Promise<{ status: unknown; out: string; err: string }> {
  const options = { cwd: project.directory, env: { PATH: PYTHON_BIN + delimiter + process.env.PATH, ...variables } };
  return new Promise((resolve) => {
    execFile(process.execPath, ['node_modules/secagg/dist/tools/cli/main.js', ...args], options, (error, out, err) =>
      resolve({ status: error ? error.code : 0, out, err }),
    );
  });
}

const checkScript = (script: string[], ...options: string[]) =>
  secagg(['check-source', '--json', ...options, '--', process.execPath, ...script]);

const listDifferences = (out: string): string[] =>
  (JSON.parse(out) as Report).cases.flatMap(({ case: name, checks }) =>
    checks.filter(({ result }) => result !== 'agrees').map(({ check, counted }) => `${name} ${check}: ${counted}`),
  );

(existsSync(PYTHON_BIN) ? describe : describe.skip)("with the guide's Python example", () => {
  const [copy, check] = readGuideCommands(...GUIDE).map((line) => line.split(' '));
  let first: Awaited<ReturnType<typeof secagg>>;
  beforeAll(async () => {
    copyFileSync(join(project.directory, copy[1].replace('/opt/secagg/lib/', '')), join(project.directory, copy[2]));
    first = await secagg(check.slice(1));
  });

  it('prints the table that the guide shows', () => {
    const removeTimes = (text: string): string => text.replace(/\d+\.\d\d/g, '').replace(/ +/g, ' ');
    expect(removeTimes(first.out)).toContain(removeTimes(readGuideBlocks(...GUIDE, 'text')[0]));
    expect(first.status).toBe(0);
  });

  it("advises the example's own setting if content capture is off", async () => {
    const script = readFileSync(join(project.directory, copy[2]), 'utf8');
    const [, name, value] = /"(OTEL_\w+)", "(\w+)"/.exec(script) ?? [];
    const { status, out } = await secagg(check.slice(1), { [name]: 'NO_CONTENT' });
    expect({ status, out }).toEqual({ status: 1, out: expect.stringContaining(`${name}=${value}`) });
  });
});

it('passes every case with the JavaScript example', async () => {
  const examples = join(project.directory, 'node_modules/secagg/examples');
  // Only the example may find the workspace's packages.
  symlinkSync(join(workspace, 'node_modules'), join(examples, 'node_modules'), 'junction');
  const { status, out } = await checkScript([join(examples, 'ask.mjs')]);
  expect({ status, differences: listDifferences(out) }).toEqual({ status: 0, differences: [] });
});

it('passes a correct tracer that ignores the timeout', async () => {
  const script = join(project.directory, 'no-timeout.mjs');
  const tracer = readFileSync(join(workspace, 'e2e/advice/own-tracer.mjs'), 'utf8');
  writeFileSync(script, tracer.replace('1000 * CHECK_SOURCE_TIMEOUT_S', '600_000'));
  const { status, out } = await secagg(['check-source', '--', process.execPath, script]);
  expect(out).toMatch(/^Timeout .+ NOT TESTED$.+CHECK_SOURCE_TIMEOUT_S.+not\stest\scancellations\sor\stimeouts/ms);
  expect(status).toBe(0);
});

describe('with a wrong tracer', () => {
  let result: Awaited<ReturnType<typeof secagg>>;
  beforeAll(async () => {
    result = await checkScript([join(__dirname, 'wrong-tracer.mjs')], '--record', 'spans.jsonl');
  });

  it('reports every difference, and exits with status 1', () => {
    const cases = ['empty_answer', 'status_400', 'status_429', 'status_500', 'broken_connection'];
    expect(listDifferences(result.out)).toEqual([
      'answer latency: 0.01 s',
      'answer tokens: 7 (2 output)',
      ...cases.map((name) => `${name} outcome: 1 success`),
      'timeout outcome: timeout ignored',
      ...(HAS_SIGNALS ? ['cancellation outcome: 1 success'] : []),
    ]);
    expect(result.status).toBe(1);
  });

  it('records the spans without the resource, and warns about prompts', () => {
    const recording = readFileSync(join(project.directory, 'spans.jsonl'), 'utf8');
    expect(recording.match(/^\{"case":.+gen_ai\.request\.model/gm)).toHaveLength(HAS_SIGNALS ? 8 : 7);
    expect(recording).not.toContain('private-host');
    expect(JSON.parse(result.out)).toHaveProperty('warnings', [expect.stringContaining('can contain prompts')]);
  });
});

needsPosix(it, 'signals')('exits with 130 and leaves no file if interrupted while counting', async () => {
  const temporary = mkdtempSync(join(project.directory, 'temporary-'));
  const interrupt = "process.on('worker', () => process.kill(process.pid, 'SIGINT'));";
  writeFileSync(join(project.directory, 'interrupt.cjs'), interrupt);
  const variables = { TMPDIR: temporary, NODE_OPTIONS: '--require ./interrupt.cjs' };
  const { status } = await secagg(['check-source', '--', 'true'], variables);
  expect({ status, files: readdirSync(temporary) }).toEqual({ status: 130, files: [] });
});

describe('stops after the first run', () => {
  const call = `fetch(process.env.OPENAI_BASE_URL + '/chat/completions', { method: 'POST', body: '{"model":"m"}' });`;
  const exportText = `fetch(process.env.OTEL_EXPORTER_OTLP_TRACES_ENDPOINT, { method: 'POST', body: 'text' });`;

  it.each([
    ['crashes', 'require("missing")', [], /never called the mock provider.+Cannot find module/s],
    ['exports nothing', call, [], /bypassed the SDKs.+probably not flushed/],
    ['exports another format', call + exportText, [], /the content type must be/],
    ['never exits', 'setInterval(() => {}, 1000)', ['--timeout-s', '1'], /inconclusive/],
  ])('if the command %s', async (_, code, options, message) => {
    const { status, out, err } = await checkScript(['-e', code], ...options);
    expect({ status, out }).toEqual({ status: 1, out: '' });
    expect(JSON.parse(err)).toEqual({ code: 'refused', message: expect.stringMatching(message) });
  });
});
