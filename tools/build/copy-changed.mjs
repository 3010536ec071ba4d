/**
 * Copies a task's cached output, a file or a directory, to where it is used:
 *
 *   node tools/build/copy-changed.mjs SOURCE TARGET
 *
 * On a cache hit, Nx deletes a task's outputs and then restores them, which would break a program that is loading them.
 * This script leaves unchanged files alone and replaces the others atomically.
 */
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';

function copyChanged(source, target) {
  if (statSync(source).isDirectory()) {
    mkdirSync(target, { recursive: true });
    const names = readdirSync(source);
    for (const name of names) copyChanged(join(source, name), join(target, name));
    for (const name of readdirSync(target)) if (!names.includes(name)) rmSync(join(target, name), { recursive: true });
  } else if (!existsSync(target) || !readFileSync(source).equals(readFileSync(target))) {
    copyFileSync(source, `${target}.new`);
    renameSync(`${target}.new`, target);
  }
}

const [source, target] = process.argv.slice(2);
copyChanged(source, target);
