import { writeFileSync } from 'node:fs';
import { isMainThread, workerData } from 'node:worker_threads';
import { runTool } from '@secagg/sandbox/command-line';
import { runAccuracy } from './accuracy/command';
import { isAccuracy, parseAccuracyOptions } from './accuracy/options';
import { machine } from '@secagg/testbed/measure';
import { type CommandLine, parseCommandLine } from './options';
import { runQuality } from './quality/command';
import { isQuality, parseQualityOptions } from './quality/options';
import { runReplay } from './routing/command';
import { isReplay, parseReplayCommand } from './routing/options';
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
  if (json !== undefined) writeFileSync(json, `${JSON.stringify(report, null, 2)}\n`);
  for (const [name, value] of Object.entries(report))
    console.log(`${name.padEnd(34)} ${typeof value === 'number' ? +value.toPrecision(4) : JSON.stringify(value)}`);
}

async function main(args: readonly string[]): Promise<number | void> {
  if (isAccuracy(args)) return runTool(() => parseAccuracyOptions(args), runAccuracy);
  if (isQuality(args)) return runTool(() => parseQualityOptions(args), runQuality);
  if (isReplay(args)) return runTool(() => parseReplayCommand(args), runReplay);
  return runTool(() => parseCommandLine(args), run);
}

if (isMainThread) process.exitCode = (await main(process.argv.slice(2))) ?? 0;
else runSecondThread(workerData as ThreadData);
