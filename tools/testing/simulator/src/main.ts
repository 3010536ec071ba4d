/** Entry point of the simulator. */
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { runTool } from '@secagg/sandbox/command-line';
import { injectBugs } from './commands/inject-bugs';
import { runSeeds } from './commands/run-seeds';
import { shrink } from './commands/shrink';
import { soak } from './commands/soak';
import { parseCommandLine, type SimulatorCommand } from './options';
import { work, type WorkerOptions } from './worker';

const print = (text: string) => console.log(text);

function run(command: SimulatorCommand): Promise<number> {
  const session = {
    workspace: fileURLToPath(new URL('../../..', import.meta.url)),
    script: fileURLToPath(import.meta.url),
    workers: Math.min(command.seeds, command.workers ?? availableParallelism()),
  };
  const act = command.plant ? injectBugs : command.shrink ? shrink : command.soak ? soak : runSeeds;
  return act(command, session, print);
}

const [, , mode, options] = process.argv;
if (mode === 'worker') work(JSON.parse(options) as WorkerOptions);
else process.exitCode = await runTool(() => parseCommandLine(process.argv.slice(2)), run);
