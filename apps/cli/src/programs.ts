/** The package's other executables, which the build places next to this one. */
import { spawn } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Command } from 'commander';
import { CommandError } from './output';

const programs = {
  coordinator: ['apps/coordinator', 'start a coordinator'],
  'router-node': ['apps/router-node', 'start the node for one gateway'],
  parent: ['apps/parent', 'start the service that adds up the rounds of several fleets'],
  demo: ['tools/demo', 'run a demo round with a coordinator and seven router-nodes on this machine'],
} as const;

function findExecutable(name: keyof typeof programs): string {
  const path = join(dirname(realpathSync(process.argv[1])), '../..', programs[name][0], 'main.js');
  if (!existsSync(path)) throw new CommandError(`${path} is missing; build it first with npm run build`);
  return path;
}

/**
 * Creates commands such as `secagg coordinator`, which run another executable in this process with the remaining
 * arguments.
 */
export const programCommands = (): Command[] =>
  (Object.keys(programs) as (keyof typeof programs)[]).map((name) =>
    new Command(name)
      .description(`${programs[name][1]}; run secagg ${name} --help for its options`)
      .helpOption(false)
      .allowUnknownOption()
      .argument('[options...]')
      .action(async () => {
        const path = findExecutable(name);
        process.argv = [process.argv[0], path, ...process.argv.slice(process.argv.indexOf(name) + 1)];
        await import(pathToFileURL(path).href);
      }),
  );

/** Runs a node as a child process and forwards signals to it until it exits. */
export async function runNode(config: string): Promise<void> {
  const path = findExecutable('router-node');
  // Do not pass on a local operator's store key. The node's configuration names its own.
  const { SECAGG_STORE_KEY: _key, SECAGG_STORE_KEY_FILE: _file, ...environment } = process.env;
  const child = spawn(process.execPath, [path], { env: { ...environment, SECAGG_CONFIG: config }, stdio: 'inherit' });
  const forward = (signal: NodeJS.Signals) => child.kill(signal);
  const signals = ['SIGTERM', 'SIGINT', 'SIGHUP'] as const;
  for (const signal of signals) process.on(signal, forward);
  const code = await new Promise<number | null>((done, fail) => child.once('exit', done).once('error', fail));
  for (const signal of signals) process.off(signal, forward);
  if (code !== 0)
    throw new CommandError(
      code === null ? 'the router-node was killed by a signal' : `the router-node exited with status ${code}`,
    );
}
