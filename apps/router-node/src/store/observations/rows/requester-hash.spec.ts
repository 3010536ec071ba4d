import { createHmac, hkdfSync } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { useTestFolder } from '../../../../test/support/test-directory';
import { openObservationTables } from '../observation-tables';
import { requesterHash } from './requester-hash';

const directory = useTestFolder();
const key = new Uint8Array(32).fill(9);

describe('a requester id', () => {
  it("is hashed like OpenSSL's HMAC, with a derived key", async () => {
    // Arbitrary code units include lone surrogates, and the lengths cross several blocks.
    const codeUnit = fc.integer({ min: 0, max: 0xffff }).map((code) => String.fromCharCode(code));
    const id = fc.oneof(fc.string({ size: 'large' }), fc.string({ unit: 'binary' }), fc.string({ unit: codeUnit }));
    await fc.assert(
      fc.property(fc.uint8Array({ minLength: 32, maxLength: 32 }), fc.array(id), (identityKey, ids) => {
        const derived = Buffer.from(hkdfSync('sha256', identityKey, '', 'secagg/v1/requester-id', 32));
        const expected = ids.map((text) =>
          createHmac('sha256', derived).update(text).digest().toString('base64url', 0, 16),
        );
        const hash = requesterHash(identityKey);
        expect(ids.map((text) => hash(text))).toEqual(expected);
      }),
    );
  });

  it('is never stored in plain text but still distinguishes batches', () => {
    const tables = openObservationTables({ dataDir: directory(), hash: requesterHash(key) });
    const row = { model: 'm', task: 't', success: true, latency_s: 1 };
    const rows = (requester: string) => [tables.observations.buildRow({ ...row, requester })];
    const accepted = { accepted: 1, unlisted: 0 };
    tables.observations.add(rows('somebody-in-particular'), 1);
    tables.batches.put('k', rows('somebody-in-particular'), accepted, 1);
    expect(tables.batches.find('k', rows('somebody-in-particular'))).toEqual(accepted);
    expect(() => tables.batches.find('k', rows('somebody-else'))).toThrow(
      expect.objectContaining({ code: 'duplicate' }),
    );
    expect([...tables.observations.waiting.ready(['m:t'])]).toEqual([
      { id: 1, requester: requesterHash(key)('somebody-in-particular') },
    ]);
    expect([...tables.observations.read([1])]).toEqual([row]);
    tables.close();
    expect(readFileSync(join(directory(), 'observations.db')).includes('somebody')).toBe(false);
  });
});
