/**
 * Checks that the second auditor, which is based only on docs/design/protocol.md, agrees with the first on a range of
 * rounds and rejects tampered transcripts.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { auditFiles } from '@secagg/protocol';
import { audit } from '../audit.mjs';
import { type Scenario, scenarios, generateTranscripts } from './transcripts';

/**
 * Flip fewer bits in subdirectories, which contain many similar files, and in lattice rounds, which are slow to audit.
 */
const flipsIn = (path: string, { suite }: Scenario): number => (path.includes('/') || suite ? 1 : 3);
const SAMPLED_OF_KIND = 3;

/**
 * Selects the first two files and the last file of each kind. Headers of excluded contributions, which have no
 * ciphertext, count as a separate kind.
 */
function sampled(files: ReadonlyMap<string, Uint8Array>): [string, Uint8Array][] {
  const getKind = (path: string) =>
    path.replace(/\/[^/.]*/, '/') + String(files.has(path.replace('.header.cbor', '.ciphertext')));
  return [...files].filter(([path], _, all) => {
    const alike = all.filter(([other]) => getKind(other) === getKind(path)).map(([other]) => other);
    const at = alike.indexOf(path);
    return at < SAMPLED_OF_KIND - 1 || at === alike.length - 1;
  });
}

const program = join(__dirname, '..', 'audit.mjs');
let root: string;

beforeAll(() => {
  root = mkdtempSync(join(tmpdir(), 'second-auditor-'));
});

afterAll(() => rmSync(root, { recursive: true, force: true }));

function write(directory: string, files: ReadonlyMap<string, Uint8Array>): void {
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

const verdict = (run: () => unknown): 'accepted' | 'refused' => {
  try {
    run();
    return 'accepted';
  } catch {
    return 'refused';
  }
};

const run = (directory: string) => spawnSync(process.execPath, [program, directory], { encoding: 'utf8' });

describe.each(scenarios)('round: $name', (scenario) => {
  const isImplausible = scenario.lies === true || scenario.undecodable === true;
  let files: Map<string, Uint8Array>;
  let before: Map<string, Uint8Array>;
  let directory: string;

  beforeAll(() => {
    ({ files, before } = generateTranscripts(scenario));
    directory = join(root, scenario.name.replaceAll(' ', '-'));
    write(directory, files);
  });

  it('matches the scenario', () => {
    const signal = files.get('signal.json');
    const published = signal && JSON.parse(Buffer.from(signal).toString());
    const reasons = published?.left_out.map((entry: { reason: string }) => entry.reason) ?? [];
    expect(published === undefined).toBe(scenario.name.startsWith('aborted'));
    expect(reasons.includes('unusable')).toBe(scenario.spoiled !== undefined);
    expect(reasons.includes('group_too_small')).toBe(scenario.name.includes('too small'));
    expect((published?.withheld.length ?? 0) > 0).toBe(scenario.name.includes('withheld') || isImplausible);
    expect(published?.implausible !== undefined).toBe(isImplausible);
  });

  it('passes both auditors', () => {
    expect(verdict(() => auditFiles(files))).toBe('accepted');
    const { status, stdout } = run(directory);
    expect(stdout).toMatch(
      scenario.name.startsWith('aborted')
        ? /^OK: round 1, aborted: insufficient_participants\n$/
        : /^OK: round 1, \d+ routers in \d group\(s\)(, implausible: nothing is published)?\n$/,
    );
    expect(status).toBe(0);
  });

  it('omits excluded ciphertexts but accepts older transcripts that include them', () => {
    const signal = files.get('signal.json');
    const leftOut = signal ? (JSON.parse(Buffer.from(signal).toString()).left_out as { router: string }[]) : [];
    const surplus = [...before.keys()].filter((path) => !files.has(path));
    expect(surplus.sort()).toEqual(leftOut.map(({ router }) => `contributions/${router}.ciphertext`).sort());
    const older = join(root, `older-${scenario.name.replaceAll(' ', '-')}`);
    write(older, before);
    expect(verdict(() => auditFiles(before))).toBe('accepted');
    expect(verdict(() => audit(older))).toBe('accepted');
    for (const path of surplus) {
      const altered = Uint8Array.from(before.get(path) as Uint8Array);
      altered[0] ^= 1;
      writeFileSync(join(older, path), altered);
      expect(verdict(() => auditFiles(new Map([...before, [path, altered]])))).toBe('refused');
      expect(verdict(() => audit(older))).toBe('refused');
    }
  });

  it('is rejected if any sampled bit is flipped', () => {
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
    expect(accepted).toEqual([]);
    expect(verdict(() => audit(directory))).toBe('accepted');
  });

  it('is rejected if a file is missing or unexpected', () => {
    for (const [path, bytes] of sampled(files)) {
      rmSync(join(directory, path));
      const isReportOrAnswer = /^(reports|answers)\//.test(path);
      const expected = isReportOrAnswer
        ? verdict(() => auditFiles(new Map([...files].filter(([name]) => name !== path))))
        : 'refused';
      expect(`${path}: ${verdict(() => audit(directory))}`).toBe(`${path}: ${expected}`);
      writeFileSync(join(directory, path), bytes);
    }
    writeFileSync(join(directory, 'notes.txt'), 'surplus');
    const { status, stdout } = run(directory);
    expect([status, stdout]).toEqual([1, 'REFUSED: malformed: notes.txt does not belong in a transcript\n']);
    rmSync(join(directory, 'notes.txt'));
  });
});
