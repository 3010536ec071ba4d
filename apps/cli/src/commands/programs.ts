import { Command } from 'commander';
import { type ProgramName, programs, runProgram } from '../programs';

/** Creates commands such as `secagg coordinator`, which pass their remaining arguments to another executable. */
export const programCommands = (): Command[] =>
  (Object.keys(programs) as ProgramName[]).map((name) =>
    new Command(name)
      .description(`${programs[name][1]}; run secagg ${name} --help for its options`)
      .helpOption(false)
      .allowUnknownOption()
      .argument('[options...]')
      .action(() => runProgram(name, process.argv.slice(process.argv.indexOf(name) + 1))),
  );
