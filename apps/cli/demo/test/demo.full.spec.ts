/** Runs the demo as a user would, with real processes over HTTP, and checks its output files with independent code. */
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { CoordinatorClient } from '@secagg/client';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { auditTranscript } from '@secagg/protocol';
import { auditFiles } from '@secagg/protocol/internal/auditor/transcript-files';
import { type ClusterHash, SecaggError } from '@secagg/schema';
import { coversExchange } from '@secagg/schema/internal/layout/exchange';
import { uniform } from '@secagg/test-support/random';
import { Terminal } from '@secagg/testbed/terminal';
import { suiteUnderTest } from '@secagg/fixtures/suite';

const workspace = resolve(__dirname, '../../../..');
const demo = findShippedProgram('demo');
const secagg = findShippedProgram('cli');
const run = (script: string, ...args: string[]): Promise<{ status: number; output: string }> =>
  new Promise((done) => {
    execFile(process.execPath, [script, ...args], { maxBuffer: 1e8 }, (error, stdout, stderr) =>
      done({ status: error ? Number(error.code ?? 1) : 0, output: stdout + stderr }),
    );
  });

/** Runs a shell command in the checkout. */
const shell = (command: string): Promise<{ status: number; stdout: string; stderr: string }> =>
  new Promise((done) => {
    execFile('sh', ['-c', command], { cwd: workspace, maxBuffer: 1e8 }, (error, stdout, stderr) =>
      done({ status: error ? Number(error.code ?? 1) : 0, stdout, stderr }),
    );
  });

const models = ['m1', 'm2', 'm3'];
const rows = Array.from({ length: 600 }, (_, i) => ({
  model: models[i % 3],
  task: i % 5 === 0 ? 'code' : 'chat',
  success: i % 7 < 5,
  latency_s: 0.1 + (i % 11) / 10,
  cost_usd: (i % 13) / 1000,
  tokens: 50 + (i % 17),
}));

/** Computes exact sums over the participants' rows. */
function sums(routers: number, participants: string[]) {
  const totals = new Map<string, { n: number; successes: number; latency: number; cost: number }>();
  rows.forEach((row, i) => {
    if (!participants.includes(`router-${i % routers}`)) return;
    const key = `${row.model}:${row.task}`;
    const total = totals.get(key) ?? { n: 0, successes: 0, latency: 0, cost: 0 };
    totals.set(key, {
      n: total.n + 1,
      successes: total.successes + Number(row.success),
      latency: total.latency + row.latency_s,
      cost: total.cost + row.cost_usd / row.tokens,
    });
  });
  return totals;
}

interface Out {
  signal: {
    reward_signals: Record<
      string,
      { total_samples: number; success_rate: number; avg_latency: number; cost_efficiency: number }
    >;
    participant_count: number;
  };
  truth: Out['signal'];
  participants: string[];
  dropped: string[];
  rounds: { outcome: string; reason?: string }[];
  resolution: Record<string, number>;
  audit: { verified: boolean; authority: string };
  cluster: ClusterHash;
}

let folder: string;
beforeAll(() => {
  if (!existsSync(demo) || !existsSync(secagg)) throw new Error('build the demo and the CLI first, or run npm test');
  folder = mkdtempSync(join(tmpdir(), 'secagg-demo-test-'));
  writeFileSync(join(folder, 'rows.jsonl'), rows.map((row) => JSON.stringify(row)).join('\n'));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

it("publishes the survivors' exact sums with a tamper-evident transcript", async () => {
  const out = join(folder, 'r.json');
  const transcript = join(folder, 'transcript');
  const { status, output } = await run(
    demo,
    '--routers',
    '6',
    '--drop',
    '1',
    '--drop-committee',
    '1',
    '--unsafe-no-noise',
    '--input',
    join(folder, 'rows.jsonl'),
    '--out',
    out,
    '--transcript',
    transcript,
  );
  if (status !== 0) throw new Error(output);
  const result = JSON.parse(readFileSync(out, 'utf8')) as Out;
  expect(result.dropped).toEqual(['router-3', 'router-5']);
  expect(result.participants).toEqual(['router-0', 'router-1', 'router-2', 'router-4']);
  expect(result.audit.verified).toBe(true);
  expect(JSON.parse(/GAP-371 signal.*\n([^]*\}\}\})/.exec(output)?.[1] ?? 'null')).toEqual({
    ...result.signal,
    reward_signals: { 'm2:chat': result.signal.reward_signals['m2:chat'] },
  });
  const expected = sums(6, result.participants);
  expect(Object.keys(result.signal.reward_signals).sort()).toEqual([...expected.keys()].sort());
  for (const [key, { n, successes, latency, cost }] of expected) {
    for (const published of [result.signal, result.truth]) {
      const entry = published.reward_signals[key];
      expect(entry.total_samples).toBe(n);
      expect(Math.abs(entry.success_rate - successes / n)).toBeLessThanOrEqual(result.resolution.success_rate);
      expect(Math.abs(entry.avg_latency - latency / n)).toBeLessThanOrEqual(result.resolution.avg_latency);
      expect(Math.abs(entry.cost_efficiency - cost / n)).toBeLessThanOrEqual(result.resolution.cost_efficiency);
    }
  }

  expect(await run(secagg, 'audit', transcript)).toMatchObject({ status: 0 });
  for (const file of ['signal.json', 'decision.cbor', 'contributions/router-4.ciphertext']) {
    const bytes = readFileSync(join(transcript, file));
    const flipped = Buffer.from(bytes);
    flipped[Math.floor(bytes.length / 2)] ^= 4;
    writeFileSync(join(transcript, file), flipped);
    const audit = await run(secagg, 'audit', transcript);
    expect(audit.status).toBe(1);
    expect(audit.output).toContain(file);
    writeFileSync(join(transcript, file), bytes);
  }

  // Flip sample bits in every file, and call the command's audit function directly.
  const files = new Map(
    readdirSync(transcript, { recursive: true, encoding: 'utf8' })
      .filter((name) => statSync(join(transcript, name)).isFile())
      .map((name) => [name, new Uint8Array(readFileSync(join(transcript, name)))]),
  );
  expect(files.size).toBeGreaterThan(20);
  const random = uniform(1);
  for (const [name, bytes] of files) {
    for (let sample = 0; sample < 2; sample++) {
      const flipped = bytes.slice();
      const bit = Math.floor((8 * bytes.length * (sample + random())) / 2);
      flipped[bit >> 3] ^= 1 << (bit & 7);
      expect({ name, bit, named: fileNamedBy(new Map([...files, [name, flipped]])) }).toEqual({
        name,
        bit,
        named: name,
      });
    }
  }
  expect(fileNamedBy(files)).toBeUndefined();
});

/** Returns the file that the audit reports as invalid, or undefined if the audit passes. */
function fileNamedBy(files: ReadonlyMap<string, Uint8Array>): unknown {
  try {
    auditFiles(files);
    return undefined;
  } catch (error) {
    if (error instanceof SecaggError) return error.details.file;
    throw error;
  }
}

describe('on a terminal, with a member that crashes after voting', () => {
  let terminal: Terminal;
  let out: string;
  beforeAll(async () => {
    out = join(folder, 'noise.json');
    const fleet = ['--routers=4', '--drop-committee=1', '--drop-committee-at=answer', '--rounds=2'];
    terminal = new Terminal([process.execPath, demo, ...fleet, '--input', join(folder, 'rows.jsonl'), '--out', out]);
    if ((await terminal.exited) !== 0) throw new Error(terminal.text);
  });

  it('completes noisy rounds', () => {
    // Three of the four members decide a round, so the slowest may not be asked to vote.
    expect(terminal.text).toMatch(/router-\d (crashed between its vote and its answer|was not asked for a vote)/);
    const { rounds, participants } = JSON.parse(readFileSync(out, 'utf8')) as Out;
    expect(rounds.map(({ outcome }) => outcome)).toEqual(['published', 'published']);
    expect(participants).toHaveLength(4);
  });

  it("prints the metric that counts an outsider's contribution", () =>
    expect(terminal.text).toMatch(
      /rejected \(unknown_party\): secure_agg_failures_total\{reason="unauthorized"\} 1\n/,
    ));

  it("states a fleet's default epsilon", () => expect(terminal.text).toMatch(/default\s+epsilon\s+is\s+0\.5\s/));

  it("suggests the README's next command, without npx", async () => {
    const [, command] = await terminal.waitFor(/\nNext, .+:\n {2}(.+)\n$/);
    expect(readFileSync(join(workspace, 'README.md'), 'utf8')).toContain(`\nnpx ${command}\n`);
  });
});

describe('when too few routers remain, and the fleet is kept', () => {
  let demoRun: Awaited<ReturnType<typeof run>>;
  let result: Out & { running: { pid: number }[] };
  beforeAll(async () => {
    const [input, out] = [join(folder, 'apostrophe.csv'), join(folder, 'aborted.json')];
    writeFileSync(input, `model,task,success,latency_s\n${"a,user's question,1,1.5\n".repeat(10)}`);
    demoRun = await run(
      demo,
      '--routers=4',
      '--drop=1',
      '--min-participants=4',
      '--input',
      input,
      '--keep',
      '--out',
      out,
    );
    if (!existsSync(out)) throw new Error(demoRun.output);
    result = JSON.parse(readFileSync(out, 'utf8')) as typeof result;
  });
  afterAll(() => removeKeptFleet(result?.running ?? [], demoRun.output));

  it('aborts without decrypting', () => {
    expect(demoRun).toMatchObject({ status: 0 });
    expect(result.rounds).toMatchObject([{ outcome: 'aborted', reason: 'insufficient_participants' }]);
    expect(result.signal).toBeNull();
  });

  it('suggests commands that work if a task contains an apostrophe', async () => {
    const ranked = await shell(/^ +(curl .+)$/m.exec(demoRun.output)?.[1] ?? 'false');
    expect(ranked).toMatchObject({ status: 0, stdout: expect.stringContaining('"best":"a"') as unknown });
  });
});

function removeKeptFleet(running: readonly { pid: number }[], output: string): void {
  for (const { pid } of running) process.kill(pid, 'SIGKILL');
  const directory = /configuration, keys and logs are in (.+)$/m.exec(output)?.[1];
  if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
}

it.each([
  ['more members than routers', ['--routers', '3', '--committee', '4']],
  ['a committee that is too small for its threshold', ['--committee', '4', '--threshold', '3']],
  ['dropping every router', ['--routers', '4', '--drop', '4']],
  ['an unknown option', ['--fast']],
])('rejects %s before starting anything', async (_name, args) => {
  const { status } = await run(demo, ...args);
  expect(status).toBe(2);
});

it('runs as the README describes and leaves a working fleet', async () => {
  const readme = readFileSync(join(workspace, 'README.md'), 'utf8');
  const command = 'npm run demo';
  expect(readme).toContain(`\n${command}\n`);
  const out = join(folder, 'kept.json');
  const { status, stdout: output } = await shell(`${command} -- --keep --out ${out}`);
  const { running } = JSON.parse(readFileSync(out, 'utf8')) as { running: { pid: number; role: string }[] };
  const after = (label: string): string => new RegExp(`^${label}: (.+)$`, 'm').exec(output)?.[1] ?? '';
  try {
    expect(status).toBe(0);
    expect(running.map(({ role }) => role)).toEqual(['coordinator', ...Array<string>(7).fill('router-node')]);
    expect(after('audit')).toContain('VERIFIED, the round');
    const tour = output.slice(output.indexOf('1. An audited round'), output.indexOf('the fleet is still running'));
    expect(tour).toMatch(/^2\. A recommendation \(simulated[^]*Stay on coder\. Compared with large/m);
    expect(tour).toMatch(/^3\. A model that became worse \(simulated[^]*The net win rate of large fell/m);
    expect(tour.split('\n').length).toBeLessThanOrEqual(58);
    const page = after('dashboard');
    for (const url of [page, after('node dashboard')])
      expect(await (await fetch(url)).text()).toContain('<title>Secagg</title>');
    expect((await fetch(new URL('/v1/own-values', after('node dashboard')))).status).toBe(401);
    const { audit, cluster, signal } = JSON.parse(readFileSync(out, 'utf8')) as Out;
    const stranger = new CoordinatorClient({ url: new URL(page).origin });
    const transcript = await stranger.transcript(cluster, 1).finally(() => stranger.close());
    const { config } = auditTranscript(new Uint8Array(Buffer.from(audit.authority, 'hex')), transcript).round;
    expect(config.layout.max_requests_per_pair).toBe(2500);
    expect(coversExchange(config.layout.fields)).toBe(true);
    const hasProofs = suiteUnderTest() === 'pad';
    expect(config.verified_inputs !== undefined).toBe(hasProofs);
    expect(tour.includes('too few routers had enough requests: own-finetune.')).toBe(hasProofs);
    expect(Object.keys(signal.reward_signals)).toHaveLength(hasProofs ? 8 : 10);
    const answer = await fetch(new URL('/v1/session', page), {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ token: after('log in with') }),
    });
    expect(await answer.json()).toMatchObject({ login: { name: 'demo', role: 'operator' } });

    const commands = output.split('try next:\n')[1].trim().split('\n');
    expect(commands).toHaveLength(3);
    for (const next of commands) {
      const tried = await shell(next);
      expect({ next, ...tried }).toMatchObject({ status: 0 });
      expect(tried.stdout).not.toBe('');
      expect(tried.stdout).not.toContain('bad_token');
    }
  } finally {
    removeKeptFleet(running, output);
  }
});
