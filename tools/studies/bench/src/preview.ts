/** Measures `secagg preview` on large logs, relative to parsing and validating their rows. */
import { spawnSync } from 'node:child_process';
import { createWriteStream, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { CallLog } from '@secagg/call-logs';
import { formatLog, generateCalls, type LogShape, SAMPLE_LOG } from '@secagg/sandbox/generated-log';
import { type Bench } from './bench';
import { type Benchmark, shareRun } from './benchmark';

const SHAPE: LogShape = {
  ...SAMPLE_LOG,
  models: { a: 0.5, b: 0.25, c: 0.15, d: 0.07, e: 0.025, f: 0.005 },
  scoredShare: 0.05,
};
const USAGE_REPORTER = `process.on('exit', () => process.stderr.write(JSON.stringify(process.resourceUsage())))`;

interface Usage {
  readonly cpuS: number;
  readonly peakMb: number;
}

export const readLog = (path: string): Promise<unknown> =>
  new CallLog(path, { findNodeProgram: () => '' }).read(() => undefined);

function runProcess(args: readonly string[]): Usage & { readonly output: string } {
  const reporter = `--import=data:text/javascript,${encodeURIComponent(USAGE_REPORTER)}`;
  const { status, stdout, stderr } = spawnSync(process.execPath, [reporter, ...args], { encoding: 'utf8' });
  if (status !== 0) throw new Error(stderr.trim());
  const { userCPUTime, systemCPUTime, maxRSS } = JSON.parse(stderr) as NodeJS.ResourceUsage;
  return { cpuS: (userCPUTime + systemCPUTime) / 1e6, peakMb: (maxRSS * 1024) / 1e6, output: stdout };
}

async function withLog<Result>(shape: LogShape, use: (path: string) => Result): Promise<Result> {
  const directory = mkdtempSync(join(tmpdir(), 'secagg-bench-'));
  try {
    const path = join(directory, 'log.csv');
    await pipeline(formatLog(generateCalls(shape)), createWriteStream(path));
    return use(path);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

function runPreview(bench: Bench, path: string, calls: number): Usage {
  const { output, ...usage } = runProcess([
    join(dirname(bench.scripts.bench), '../cli/main.js'),
    'preview',
    path,
    '--json',
  ]);
  const { requests, changes } = JSON.parse(output) as { requests: { total: number }; changes: unknown[] };
  if (requests.total !== 6 * calls) throw new Error(`expected ${6 * calls} simulated requests, got ${requests.total}`);
  if (changes.length === 0) throw new Error('the preview has simulated no change');
  bench.note(`preview_${calls / 1e6}m_cpu_s`, usage.cpuS);
  return usage;
}

const measureMillion = shareRun((bench) =>
  withLog({ ...SHAPE, calls: 1e6 }, (path) => {
    const reading = runProcess([bench.scripts.bench, 'read-log', path]);
    bench.note('preview_1m_reading_cpu_s', reading.cpuS);
    return { ...runPreview(bench, path, 1e6), readingCpuS: reading.cpuS };
  }),
);
const measureTenMillion = shareRun((bench) =>
  withLog({ ...SHAPE, calls: 1e7, isUnsorted: true }, (path) => runPreview(bench, path, 1e7)),
);

export const previewBenchmarks: Benchmark[] = [
  {
    name: 'preview_1m_cpu_ratio',
    target: 4,
    stretch: 3,
    measure: (bench) => measureMillion(bench).then(({ cpuS, readingCpuS }) => cpuS / readingCpuS),
  },
  {
    name: 'preview_1m_memory_mb',
    target: 500,
    stretch: 300,
    measure: async (bench) => (await measureMillion(bench)).peakMb,
  },
  {
    name: 'preview_10m_cpu_ratio',
    target: 11,
    stretch: 8,
    measure: async (bench) => (await measureTenMillion(bench)).cpuS / (await measureMillion(bench)).cpuS,
  },
  {
    name: 'preview_10m_memory_mb',
    target: 1000,
    stretch: 700,
    measure: async (bench) => (await measureTenMillion(bench)).peakMb,
  },
];
