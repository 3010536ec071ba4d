/**
 * Searches the memory of another process, including its heap, its stacks and freed memory that has not been
 * overwritten.
 */
import { closeSync, openSync, readFileSync, readSync } from 'node:fs';

const PIECE = 2 ** 24;

/** Linux exposes a process's memory as a file to the same user and to root. */
export const canReadMemory = process.platform === 'linux';

/** Counts the occurrences of each byte string in a process's writable memory. */
export function findInMemory(pid: number, needles: readonly Uint8Array[]): number[] {
  const found = needles.map(() => 0);
  const longest = Math.max(...needles.map(({ length }) => length));
  const piece = Buffer.alloc(PIECE + longest);
  const memory = openSync(`/proc/${pid}/mem`, 'r');
  try {
    for (const { from, to } of writableRanges(pid)) {
      for (let at = from; at < to; at += PIECE) {
        const read = readRange(memory, piece, at, to);
        needles.forEach((needle, i) => {
          for (let hit = read.indexOf(needle); hit >= 0 && hit < PIECE; hit = read.indexOf(needle, hit + 1)) found[i]++;
        });
      }
    }
  } finally {
    closeSync(memory);
  }
  return found;
}

function writableRanges(pid: number): { from: number; to: number }[] {
  const lines = readFileSync(`/proc/${pid}/maps`, 'utf8').matchAll(/^([0-9a-f]+)-([0-9a-f]+) rw/gm);
  return [...lines].map(([, from, to]) => ({ from: parseInt(from, 16), to: parseInt(to, 16) }));
}

/** Returns an empty buffer for ranges that have since been unmapped or are unreadable, such as device memory. */
function readRange(memory: number, piece: Buffer, at: number, to: number): Buffer {
  try {
    return piece.subarray(0, readSync(memory, piece, 0, Math.min(piece.length, to - at), at));
  } catch {
    return piece.subarray(0, 0);
  }
}
