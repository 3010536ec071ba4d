/** Runs the bundled command as a process to test its options, output files and second thread, which needs a bundle. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { listRegistryPackages } from '@secagg/test-support/packages';

// Build inside the workspace, because external packages are resolved relative to the script.
const directory = mkdtempSync(join(__dirname, '../../../..', 'node_modules', '.simulate-test-'));
const script = join(directory, 'main.mjs');

beforeAll(() => {
  buildSync({
    entryPoints: [join(__dirname, '..', 'src', 'main.ts')],
    bundle: true,
    platform: 'node',
    target: 'node26',
    format: 'esm',
    external: listRegistryPackages(join(__dirname, '../../../..')),
    tsconfig: join(__dirname, '../../../..', 'tsconfig.base.json'),
    outfile: script,
    logLevel: 'error',
  });
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const simulator = (...args: string[]) => spawnSync(process.execPath, [script, ...args], { encoding: 'utf8' });
const small = ['--routers', '40', '--dimension', '20', '--dropout', '0.2', '--committee', '4', '--threshold', '2'];

it.each(['1', '2'])('writes metrics for verified rounds with --threads %s', (threads) => {
  if (threads === '2' && !existsSync('/proc/thread-self/schedstat')) return;
  const json = join(directory, `${threads}.json`);
  const { status, stdout } = simulator(
    ...small,
    '--rounds',
    '2',
    '--min-participants',
    '3',
    '--threads',
    threads,
    '--json',
    json,
  );
  expect(status).toBe(0);
  expect(stdout).toContain('router_cpu_ms');
  const figures = JSON.parse(readFileSync(json, 'utf8'));
  expect(figures).toMatchObject({ checked: true, routers: 40, participants: 32, rounds: 2, threads: Number(threads) });
  for (const name of [
    'router_cpu_ms',
    'build_cpu_ms',
    'coordinator_cpu_ms',
    'coordinator_contribution_cpu_ms',
    'committee_cpu_ms',
    'upload_bytes',
  ]) {
    expect(typeof figures[name]).toBe('number');
  }
  expect(figures.machine.cores).toBeGreaterThan(0);
});

it('prints help and rejects an unknown suite', () => {
  expect(simulator('--help')).toMatchObject({ status: 0, stdout: expect.stringContaining('--dropout') });
  expect(simulator('--suite', 'rot13')).toMatchObject({ status: 2, stderr: expect.stringContaining('rot13') });
});

describe('replaying real outcomes', () => {
  const header = 'prompt,task,model,score,input_tokens,output_tokens,cost_usd';
  const rows = Array.from({ length: 20 }, (_, i) =>
    ['m1', 'm2'].map((model, m) => `p${i},t${i % 2},${model},${i % 2 === m ? 1 : 0.25},10,10,0.0001`),
  ).flat();
  const file = (name: string, lines: readonly string[]): string => {
    const path = join(directory, name);
    writeFileSync(path, lines.join('\n'));
    return path;
  };
  const replay = (input: string, ...args: string[]) =>
    simulator(
      '--scenario',
      'routing',
      '--input',
      input,
      '--routers',
      '6',
      '--rounds',
      '2',
      '--requests',
      '4',
      '--worlds',
      '2',
      ...args,
    );

  it('writes identical results, tables and plots for the same seed', () => {
    const input = file('outcomes.csv', [header, ...rows]);
    const run = (name: string) => {
      const [json, markdown, svg] = ['json', 'md', 'svg'].map((ending) => join(directory, `${name}.${ending}`));
      const { status, stdout } = replay(input, '--seed', 's', '--json', json, '--markdown', markdown, '--svg', svg);
      expect(status).toBe(0);
      const { wall_s: _, ...figures } = JSON.parse(readFileSync(json, 'utf8'));
      return { stdout, figures, markdown: readFileSync(markdown, 'utf8'), svg: readFileSync(svg, 'utf8') };
    };
    const first = run('first');
    expect(first.figures).toMatchObject({
      checked: true,
      seeded: true,
      routers: 6,
      worlds: 2,
      regret: { local: expect.any(Number), federated: { 1: expect.any(Number) }, pooled: expect.any(Number) },
      inputs: [{ name: 'outcomes', keys: 4 }],
    });
    const [oracle] = first.figures.inputs[0].policies;
    expect(oracle).toMatchObject({ knows: 'oracle', regret: { mean: 0, standardError: 0 } });
    expect(first.markdown).toContain(first.stdout.trim());
    expect(first.svg).toMatch(/^<svg /);
    expect(run('second')).toEqual(first);
  });

  it.each([
    ['a bad row', [header, ...rows, 'p99,t0,m1,NaN,1,1,1'], 'bad.csv: line 42: score'],
    ['no rows', [header], 'bad.csv: the file contains no rows'],
    ['nothing', [''], 'bad.csv is empty'],
  ])('exits with status 2 and an explanation for %s', (_, lines, message) => {
    expect(replay(file('bad.csv', lines))).toMatchObject({
      status: 2,
      stdout: '',
      stderr: expect.stringContaining(message),
    });
  });

  it('reports a missing input file and prints help', () => {
    expect(replay(join(directory, 'nowhere.csv'))).toMatchObject({
      status: 2,
      stderr: expect.stringContaining('nowhere.csv'),
    });
    expect(replay('x', '--help')).toMatchObject({ status: 0, stdout: expect.stringContaining('--success-worth') });
  });

  it('accepts --coarse without --input', () => {
    const coarse = file('coarse.csv', [header, ...rows]);
    const { status, stdout } = simulator(
      ...['--scenario', 'routing', '--coarse', coarse, '--draw-noise'],
      ...['--routers', '5', '--rounds', '2', '--requests', '2', '--worlds', '1'],
    );
    expect({ status, stdout }).toEqual({ status: 0, stdout: expect.stringContaining('coarse') });
  });

  it.each([
    ['a report path in a missing directory', ['--json', join(directory, 'missing', 'x.json')], 'does not exist'],
    ['a document without markers', ['--markdown', __filename], 'cannot find the table markers'],
  ])('rejects %s before running any trial', (_, args, message) => {
    const result = replay(file('outcomes.csv', [header, ...rows]), ...args);
    expect(result).toMatchObject({ status: 2, stdout: '', stderr: expect.stringContaining(message) });
    expect(result.stderr).not.toContain('world');
  });
});

describe('the accuracy scenario', () => {
  const header = 'model,task,success,latency_s,cost_usd,tokens';
  it.each([
    ['no file', undefined, 'no such file'],
    ['no rows', header, 'contains no rows'],
    [
      'too many rows',
      `${header}\n${'m,t,1,1,1,1\n'.repeat(4 * 4096 + 1)}`,
      'more than 16384 rows: 4 routers can submit 4096 requests each',
    ],
  ])('prints a one-line error for %s', (name, text, message) => {
    const input = join(directory, `${name}.csv`);
    if (text !== undefined) writeFileSync(input, text);
    const { status, stderr } = simulator('--scenario', 'accuracy', '--input', input, '--routers', '4');
    expect(status).toBe(2);
    expect(stderr.trim().split('\n')).toEqual([expect.stringContaining(message)]);
  });
});
