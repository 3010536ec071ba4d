/** Entry point of the simulator. */
import { runTool } from '@secagg/sandbox/command-line';
import { injectBugs } from './commands/inject-bugs';
import { runSeeds } from './commands/run-seeds';
import { shrink } from './commands/shrink';
import { soak } from './commands/soak';
import { parseCommandLine, type SimulatorCommand } from './options';
import { work } from './session';

function run(command: SimulatorCommand): Promise<number> {
  const act = command.plant ? injectBugs : command.shrink ? shrink : command.soak ? soak : runSeeds;
  return act(command);
}

const args = process.argv.slice(2);
if (args[0] === 'worker') work(args[1]);
else process.exitCode = await runTool(() => parseCommandLine(args), run);
