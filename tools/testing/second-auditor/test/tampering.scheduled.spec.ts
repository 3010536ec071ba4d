/** Corrupts the transcripts that ten-transcripts.full.spec.ts only verifies. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { audit } from '../audit.mjs';
import { listAcceptedFlips, listMisjudgedRemovals, REPEATED_KINDS, verdict, write } from './tampering';
import { generateTranscripts, scenarios } from './transcripts';

describe.each(scenarios.filter(({ name }) => REPEATED_KINDS.includes(name)))('round: $name', (scenario) => {
  let files: Map<string, Uint8Array>;
  let directory: string;

  beforeAll(() => {
    ({ files } = generateTranscripts(scenario));
    directory = mkdtempSync(join(tmpdir(), 'second-auditor-'));
    write(directory, files);
  });
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it('is rejected if any sampled bit is flipped', () => {
    expect(listAcceptedFlips(scenario, files, directory)).toEqual([]);
    expect(verdict(() => audit(directory))).toBe('accepted');
  });

  it('is rejected if a file is missing', () => expect(listMisjudgedRemovals(files, directory)).toEqual([]));
});
