/**
 * Runs the scripts in package.json. The programs are built once and then started directly, because each start of Nx
 * takes seconds. build-scripts.full.spec.ts tests the bootstrap that normally connects the two.
 */
import { exec } from 'node:child_process';
import { stripVTControlCharacters } from 'node:util';
import { readText, root } from '../src/tree';

export const { scripts } = JSON.parse(readText('package.json')) as { scripts: Record<string, string> };
/** Matches the start of a script that runs an Nx target and then a program. */
export const BOOTSTRAP = /^node tools\/run\.mjs ([\w-]+):([\w-]+) /;

/** Returns everything that the command printed. Throws if the command fails. */
export const run = (command: string): Promise<string> =>
  new Promise((resolve, reject) => {
    exec(command, { cwd: root, maxBuffer: 1e8 }, (error, stdout, stderr) => {
      const output = stripVTControlCharacters(stdout + stderr);
      if (error) reject(new Error(`${command} failed:\n${output.slice(-8000)}`));
      else resolve(output);
    });
  });

/** Runs a script's program, which `npm run build` must already have built. */
export const runScript = (name: string, args = ''): Promise<string> =>
  run(`${scripts[name].replace(BOOTSTRAP, 'node ')} ${args}`);
