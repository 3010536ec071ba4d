import { SecaggError } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { LocalFleet } from '../src/local/local-fleet';
import { runCommittee } from '../src/local/local-member';
import { auditTranscript } from '../src/auditor/audit-round';
import { publishedResult } from '../src/core/result/published-result';
import { auditFiles, joinTranscript, splitTranscript } from '../src/auditor/transcript-files';

const now = Date.UTC(2026, 0, 1);
const random = unsafeSeededRandom('transcript files');

/**
 * Runs a noisy round with a 2-of-3 committee and up to three routers. One router has a two-digit number, to test the
 * sort order.
 */
function finishedRound(contributions: number): { key: Uint8Array; files: Map<string, Uint8Array> } {
  const fleet = new LocalFleet({ routers: 11, committee: { size: 3, threshold: 2 }, random, nowMs: now });
  fleet.startEpoch(now);
  const { key, config } = fleet.announce(
    {
      keys: ['m:a', 'm:b'],
      fields: defaultFields(),
      maxRequestsPerRouter: 10,
      minParticipantsPerGroup: 2,
      maxParticipants: 8,
      privacy: { unit: 'request', rho: 1, deltaInverse: 1_000_000 },
      sendDelayMs: 0,
      durationMs: 1000,
    },
    now,
  );
  const observations = Array.from({ length: 10 }, () => ({ model: 'm', task: 'a', success: true, latency_s: 1 }));
  for (const router of [fleet.routers[2], fleet.routers[10], fleet.routers[3]].slice(0, contributions)) {
    router.send(
      fleet.coordinator,
      key,
      router.contribution(fleet.coordinator, key, accumulate(config.layout, observations).vector, now),
    );
  }
  runCommittee(fleet.coordinator, fleet.members, now + 1000);
  const transcript = fleet.coordinator.transcript(key);
  const authorityKey = fleet.authority.publicKey;
  const audited = auditTranscript(authorityKey, transcript);
  return {
    key: authorityKey,
    files: splitTranscript(authorityKey, transcript, audited.kind === 'opened' ? publishedResult(audited) : undefined),
  };
}

function failure(
  files: ReadonlyMap<string, Uint8Array>,
  key?: Uint8Array,
): { code: string; file: unknown } | undefined {
  try {
    auditFiles(files, key);
  } catch (error) {
    if (error instanceof SecaggError) return { code: error.code, file: error.details.file };
    throw error;
  }
  return undefined;
}

const { key, files } = finishedRound(3);

describe('transcript files', () => {
  it('include one file for every part', () => {
    expect([...files.keys()].sort()).toEqual([
      'announcement.cbor',
      'answers/0.cbor',
      'answers/1.cbor',
      'answers/2.cbor',
      'authority.pub',
      'contributions/router-10.ciphertext',
      'contributions/router-10.header.cbor',
      'contributions/router-2.ciphertext',
      'contributions/router-2.header.cbor',
      'contributions/router-3.ciphertext',
      'contributions/router-3.header.cbor',
      'decision.cbor',
      'epoch-certificate.cbor',
      'pieces/0-1',
      'pieces/0-2',
      'pieces/0-4',
      'policy.cbor',
      'reports/0.cbor',
      'reports/1.cbor',
      'reports/2.cbor',
      'roster.cbor',
      'signal.json',
      'sums/0',
    ]);
  });

  it('pass the audit in any order and round-trip the transcript', () => {
    const { audited } = auditFiles(new Map([...files].reverse()), key);
    expect(audited.kind).toBe('opened');
    const { transcript, authorityKey } = joinTranscript(files);
    expect(splitTranscript(authorityKey, transcript)).toEqual(
      new Map([...files].filter(([path]) => path !== 'signal.json')),
    );
  });

  it('contain the decision and no signal for an aborted round', () => {
    const aborted = finishedRound(1);
    expect(aborted.files.has('signal.json')).toBe(false);
    expect(auditFiles(aborted.files, aborted.key).audited.kind).toBe('aborted');
    expect(failure(new Map([...aborted.files, ['sums/0', new Uint8Array(3)]]))).toMatchObject({ code: 'invalid' });
    expect(failure(new Map([...aborted.files, ['signal.json', new Uint8Array(3)]]))).toEqual({
      code: 'invalid',
      file: 'signal.json',
    });
  });

  it.each([...files.keys()])('name %s in the error when any of its bits is flipped', (path) => {
    const bytes = files.get(path) as Uint8Array;
    const bits = bytes.length * 8;
    // Flipping every bit would take minutes, so flip both ends and a random sample.
    const chosen = new Set([
      0,
      7,
      bits - 8,
      bits - 1,
      ...Array.from({ length: 12 }, () => Buffer.from(random(6)).readUIntBE(0, 6) % bits),
    ]);
    for (const bit of chosen) {
      const flipped = bytes.slice();
      flipped[bit >> 3] ^= 1 << (bit & 7);
      expect({ bit, ...failure(new Map([...files, [path, flipped]])) }).toMatchObject({ bit, file: path });
    }
  });

  it.each([...files.keys()])('fail the audit without %s', (path) => {
    expect(failure(new Map([...files].filter(([name]) => name !== path)))).toBeDefined();
  });

  it.each([
    'notes.txt',
    'sums/1',
    'sums/00',
    'pieces/0-3',
    'contributions/router-4.ciphertext',
    'reports/5.cbor',
    'constructor',
  ])('fail the audit with an extra file %s', (path) => {
    expect(failure(new Map([...files, [path, files.get('sums/0') as Uint8Array]]))).toBeDefined();
  });

  it('fail the audit if a document is stored under the wrong name', () => {
    const renamed = new Map(files);
    renamed.set('reports/0.cbor', files.get('reports/1.cbor') as Uint8Array);
    expect(failure(renamed)).toEqual({ code: 'invalid', file: 'reports/0.cbor' });
  });

  it('fail the audit under an unexpected authority key', () => {
    expect(failure(files, random(32))).toEqual({ code: 'bad_signature', file: 'authority.pub' });
  });
});
