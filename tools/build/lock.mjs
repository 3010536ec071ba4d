/** A lock file that stops concurrent npm scripts from installing or building in the same directories. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** Waits for the lock and runs `action`. Takes over the lock if its owner was killed. */
export async function withLock(path, action) {
  mkdirSync(dirname(path), { recursive: true });
  while (!tryLock(path)) await sleep(100);
  const release = () => rmSync(path, { force: true });
  process.once('exit', release);
  await action();
  process.off('exit', release);
  release();
}

function tryLock(path) {
  try {
    writeFileSync(path, String(process.pid), { flag: 'wx' });
    return true;
  } catch (error) {
    if (error.code !== 'EEXIST') throw error;
  }
  try {
    const owner = Number(readFileSync(path, 'utf8'));
    // Process ids repeat in containers, so a stale lock can contain our own id.
    if (owner === process.pid) return true;
    if (owner) process.kill(owner, 0);
  } catch (error) {
    if (error.code === 'ESRCH') rmSync(path, { force: true });
  }
  return false;
}
