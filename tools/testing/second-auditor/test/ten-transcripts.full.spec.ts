/**
 * Checks that the second auditor, which is based only on docs/design/protocol.md and its annex, agrees with the first
 * on a range of rounds and rejects tampered transcripts.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { auditFiles } from '@secagg/protocol/internal/auditor/transcript-files';
import { audit } from '../audit.mjs';
import { listAcceptedFlips, listMisjudgedRemovals, REPEATED_KINDS, verdict, write } from './tampering';
import { scenarios, generateTranscripts } from './transcripts';

const program = join(__dirname, '..', 'audit.mjs');
let root: string;

beforeAll(() => {
  root = mkdtempSync(join(tmpdir(), 'second-auditor-'));
});

afterAll(() => rmSync(root, { recursive: true, force: true }));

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
    expect(audit(directory)).toMatch(
      scenario.name.startsWith('aborted')
        ? /^round 1, aborted: insufficient_participants$/
        : /^round 1, \d+ routers in \d group\(s\)(, implausible: nothing is published)?$/,
    );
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

  if (!REPEATED_KINDS.includes(scenario.name)) {
    it('is rejected if any sampled bit is flipped', () => {
      expect(listAcceptedFlips(scenario, files, directory)).toEqual([]);
      expect(verdict(() => audit(directory))).toBe('accepted');
    });

    it('is rejected if a file is missing', () => expect(listMisjudgedRemovals(files, directory)).toEqual([]));
  }

  it('is rejected if a file is unexpected', () => {
    writeFileSync(join(directory, 'notes.txt'), 'surplus');
    expect(() => audit(directory)).toThrow('malformed: notes.txt does not belong in a transcript');
  });
});

it('prints the verdict, and sets the exit status', () => {
  const directory = join(root, 'command');
  write(directory, generateTranscripts(scenarios[0]).files);
  expect(run(directory)).toMatchObject({ status: 0, stdout: 'OK: round 1, 5 routers in 1 group(s)\n' });
  writeFileSync(join(directory, 'notes.txt'), 'surplus');
  const stdout = 'REFUSED: malformed: notes.txt does not belong in a transcript\n';
  expect(run(directory)).toMatchObject({ status: 1, stdout });
});
