/** Corrupts a transcript in many ways, and lists the corruptions that an auditor overlooks. */
import { createHash } from 'node:crypto';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { auditFiles } from '@secagg/protocol/internal/auditor/transcript-files';
import { audit } from '../audit.mjs';
import { type Scenario } from './transcripts';

type Files = ReadonlyMap<string, Uint8Array>;

/** Each of these rounds has the same kinds of files and checks as another, so only the scheduled tier corrupts it. */
export const REPEATED_KINDS: readonly string[] = [
  'plain',
  'one member',
  'noise',
  'dropouts and a larger committee',
  'impossible without noise',
  'a shorter lattice key for several elements; most keys are empty and withheld',
  'aborted',
  'withheld latencies',
];

/**
 * Flip fewer bits in subdirectories, which contain many similar files, and in lattice rounds, which are slow to audit.
 */
const flipsIn = (path: string, { suite }: Scenario): number => (path.includes('/') || suite ? 1 : 3);
const SAMPLED_OF_KIND = 3;

/**
 * Selects the first two files and the last file of each kind. Headers of excluded contributions, which have no
 * ciphertext, count as a separate kind.
 */
function sampled(files: Files): [string, Uint8Array][] {
  const getKind = (path: string) =>
    path.replace(/\/[^/.]*/, '/') + String(files.has(path.replace('.header.cbor', '.ciphertext')));
  return [...files].filter(([path], _, all) => {
    const alike = all.filter(([other]) => getKind(other) === getKind(path)).map(([other]) => other);
    const at = alike.indexOf(path);
    return at < SAMPLED_OF_KIND - 1 || at === alike.length - 1;
  });
}

export function write(directory: string, files: Files): void {
  for (const [path, bytes] of files) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), bytes);
  }
}

/** Divides a file into equal parts and selects one bit position in each part. The positions differ between files. */
function positions(scenario: Scenario, path: string, bits: number): number[] {
  const flips = flipsIn(path, scenario);
  return Array.from({ length: flips }, (_, i) => {
    const draw = createHash('sha256').update(`${scenario.name}/${path}/${i}`).digest().readUInt32BE(0) / 2 ** 32;
    return Math.floor(((i + draw) / flips) * bits);
  });
}

export const verdict = (run: () => unknown): 'accepted' | 'refused' => {
  try {
    run();
    return 'accepted';
  } catch {
    return 'refused';
  }
};

/** Flips bits of the files in `directory`, one at a time, and lists the flips that an auditor accepts. */
export function listAcceptedFlips(scenario: Scenario, files: Files, directory: string): string[] {
  const accepted: string[] = [];
  for (const [path, bytes] of sampled(files)) {
    positions(scenario, path, bytes.length * 8).forEach((position, i) => {
      const altered = Uint8Array.from(bytes);
      altered[position >> 3] ^= 1 << (position & 7);
      writeFileSync(join(directory, path), altered);
      if (verdict(() => audit(directory)) === 'accepted') accepted.push(`${path}, bit ${position}: second`);
      // The first auditor has its own tests. Run it here on only a sample, to confirm that the two agree.
      if (
        i === 0 &&
        !path.startsWith('pieces/') &&
        verdict(() => auditFiles(new Map([...files, [path, altered]]))) === 'accepted'
      )
        accepted.push(`${path}, bit ${position}: first`);
    });
    writeFileSync(join(directory, path), bytes);
  }
  return accepted;
}

/** Removes files, one at a time, and lists those for which the second auditor gives the wrong verdict. */
export function listMisjudgedRemovals(files: Files, directory: string): string[] {
  const misjudged: string[] = [];
  for (const [path, bytes] of sampled(files)) {
    rmSync(join(directory, path));
    const isReportOrAnswer = /^(reports|answers)\//.test(path);
    const expected = isReportOrAnswer
      ? verdict(() => auditFiles(new Map([...files].filter(([name]) => name !== path))))
      : 'refused';
    if (verdict(() => audit(directory)) !== expected) misjudged.push(path);
    writeFileSync(join(directory, path), bytes);
  }
  return misjudged;
}
