import { Command } from 'commander';
import { type ProgramName, programs, runProgram } from '../base/executables';
import { type Scope } from '../target/scope';

/** Creates commands such as `secagg coordinator`, which pass their remaining arguments to another executable. */
export const programCommands = (): Command[] =>
  (Object.keys(programs) as ProgramName[]).map((name) =>
    Object.assign(new Command(name), {
      scope: { sources: name === 'demo' ? [] : ['service'], kind: 'program' } satisfies Scope,
    })
      .description(`${programs[name][1]}; run secagg ${name} --help for its options`)
      .helpOption(false)
      .allowUnknownOption()
      .argument('[options...]')
      .action(() => runProgram(name, process.argv.slice(process.argv.indexOf(name) + 1))),
  );
