/** Measures the CPU time to import a packed library in a fresh process, relative to importing prom-client. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { median } from '@secagg/testbed/measure';
import { type Benchmark, shareRun } from './benchmark';

const REPETITIONS = 15;
const PACKAGES = { crypto: '@secagg/crypto', metrics: '@secagg/metrics', reference: 'prom-client' } as const;
type ImportTimes = Record<keyof typeof PACKAGES, number>;

function timeImport(project: string, name: string): number {
  const script = `const before = process.cpuUsage();
    await import('${name}');
    const { user, system } = process.cpuUsage(before);
    console.log((user + system) / 1000);`;
  const args = ['--input-type=module', '-e', script];
  return Number(execFileSync(process.execPath, args, { cwd: project, encoding: 'utf8' }));
}

const measureImports = shareRun((bench): ImportTimes => {
  const installer = join(dirname(bench.scripts.bench), '../../../tools/build/packages/src/install.mjs');
  const project = mkdtempSync(join(tmpdir(), 'secagg-bench-'));
  try {
    execFileSync(process.execPath, [installer, project, 'schema', 'crypto', 'metrics']);
    // Alternate between the packages, because the processor's speed varies.
    const runs = Array.from({ length: REPETITIONS }, () =>
      Object.values(PACKAGES).map((name) => timeImport(project, name)),
    );
    const [crypto, metrics, reference] = runs[0].map((_, i) => median(runs.map((times) => times[i])));
    bench.note('import_crypto_ms', crypto);
    bench.note('import_metrics_ms', metrics);
    bench.note('import_prom_client_ms', reference);
    return { crypto, metrics, reference };
  } finally {
    rmSync(project, { recursive: true, force: true });
  }
});

const compareImport = (library: 'crypto' | 'metrics', target: number, stretch: number): Benchmark => ({
  name: `import_${library}_ratio`,
  target,
  stretch,
  measure: (bench) => measureImports(bench)[library] / measureImports(bench).reference,
});

export const importBenchmarks: Benchmark[] = [compareImport('crypto', 4.5, 3), compareImport('metrics', 4.5, 3)];
