/** Entry point of the fuzzer and its worker threads. */
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { isMainThread } from 'node:worker_threads';
import { runTool } from '@secagg/sandbox/command-line';
import { addCounts, writeJson } from '@secagg/sandbox/report';
import { type Finding, type Result, type TargetReport } from './fuzz';
import { type FuzzCommand, parseCommandLine } from './options';
import { fuzzRoutes } from './routes/fuzz-routes';
import { runThread, watchThread } from './fuzz-worker';
import { createFixture } from './fixture';

/** Merges the per-thread reports for a target. */
function merge(reports: Map<string, TargetReport>, report: TargetReport): void {
  const held = reports.get(report.target);
  if (!held) return void reports.set(report.target, report);
  held.inputs += report.inputs;
  held.accepted += report.accepted;
  addCounts(held.refused, report.refused);
  if (report.slowestMs > held.slowestMs)
    Object.assign(held, { slowestMs: report.slowestMs, slowestIndex: report.slowestIndex });
}

async function run({ inputs, seed, routes: share, from, slow: slowMs, only, json }: FuzzCommand): Promise<number> {
  const started = performance.now();
  const reports = new Map<string, TargetReport>();
  const findings: Finding[] = [];
  const onResult = ({ report, finding }: Partial<Result>) => {
    if (report) merge(reports, report);
    if (!finding) return;
    findings.push(finding);
    const { target, index, problem, input } = finding;
    console.log(`FOUND at ${target}, input ${index}, seed ${seed}: ${problem}\n${input.slice(0, 4000)}`);
  };
  const routes = only === undefined ? Math.round(inputs * share) : only.includes('route') ? inputs : 0;
  if (inputs > routes) {
    const threads = Math.min(availableParallelism(), 8);
    const work = { seed, inputs: inputs - routes, slowMs, from, threads, only };
    await Promise.all(Array.from({ length: threads }, (_, thread) => watchThread({ ...work, thread }, onResult)));
  }
  if (routes > 0) {
    const scripts = fileURLToPath(new URL('../../apps', import.meta.url));
    const options = { seed, inputs: routes, from, scripts, only: only?.includes(' ') ? only : undefined };
    await fuzzRoutes(createFixture(seed), options, onResult);
  }
  const report = {
    seed,
    inputs: [...reports.values()].reduce((sum, entry) => sum + entry.inputs, 0),
    wall_s: (performance.now() - started) / 1000,
    peak_memory_mb: process.resourceUsage().maxRSS / 1024,
    targets: [...reports.values()],
    findings,
  };
  writeJson(json, report);
  for (const { target, inputs: shown, accepted, refused, slowestMs, peakMemoryMb } of report.targets) {
    const codes = Object.entries(refused)
      .sort(([, a], [, b]) => b - a)
      .map(([code, count]) => `${code} ${count}`)
      .join(', ');
    console.log(
      `${target.padEnd(26)} ${String(shown).padStart(7)} inputs, ${accepted} accepted, slowest ${slowestMs.toFixed(1)} ms${peakMemoryMb === undefined ? '' : `, ${Math.round(peakMemoryMb)} MB`}; ${codes}`,
    );
  }
  console.log(
    `seed ${seed}: ${report.inputs} inputs in ${Math.round(report.wall_s)} s, ${Math.round(report.peak_memory_mb)} MB, ${findings.length} findings`,
  );
  return findings.length === 0 ? 0 : 1;
}

if (!isMainThread) runThread();
else process.exitCode = await runTool(() => parseCommandLine(process.argv.slice(2)), run);
