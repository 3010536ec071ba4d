import { parseArgs } from 'node:util';
import { isMainThread, workerData } from 'node:worker_threads';
import { runTool } from '@secagg/sandbox/command-line';
import { writeJson } from '@secagg/sandbox/report';
import { runAccuracy } from './accuracy/command';
import { parseAccuracyOptions } from './accuracy/options';
import { parseCompareOptions, runCompare } from './compare/command';
import { machine } from '@secagg/testbed/measure';
import { type CommandLine, parseCommandLine } from './options';
import { runQuality } from './quality/command';
import { parseQualityOptions } from './quality/options';
import { parseRegressionOptions, runRegressions } from './regressions/command';
import { runReplay } from './routing/command';
import { parseReplayCommand } from './routing/options';
import { routingReport } from './routing/scenario';
import { runSecondThread, type ThreadData } from './second-thread';
import { simulate } from './simulate';

function run({ json, scenario, simulation, routing }: CommandLine): void {
  const started = performance.now();
  const figures = scenario === 'routing' ? routingReport(routing) : simulate(simulation, new URL(import.meta.url));
  const report = {
    ...figures,
    wall_s: (performance.now() - started) / 1000,
    peak_memory_mb: process.resourceUsage().maxRSS / 1024,
    machine: machine(),
  };
  writeJson(json, report);
  for (const [name, value] of Object.entries(report))
    console.log(`${name.padEnd(34)} ${typeof value === 'number' ? +value.toPrecision(4) : JSON.stringify(value)}`);
}

async function main(args: readonly string[]): Promise<number | void> {
  // Each study has its own options, so find the scenario first.
  const options = { scenario: { type: 'string' }, input: { type: 'string' }, coarse: { type: 'string' } } as const;
  const { scenario, input, coarse } = parseArgs({ args: [...args], options, strict: false }).values;
  if (scenario === 'accuracy') return runTool(() => parseAccuracyOptions(args), runAccuracy);
  if (scenario === 'compare') return runTool(() => parseCompareOptions(args), runCompare);
  if (scenario === 'quality') return runTool(() => parseQualityOptions(args), runQuality);
  if (scenario === 'regressions') return runTool(() => parseRegressionOptions(args), runRegressions);
  if (scenario === 'routing' && (input ?? coarse)) return runTool(() => parseReplayCommand(args), runReplay);
  return runTool(() => parseCommandLine(args), run);
}

if (isMainThread) process.exitCode = (await main(process.argv.slice(2))) ?? 0;
else runSecondThread(workerData as ThreadData);
