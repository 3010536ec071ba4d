import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { ID_PREFIX_LENGTH, NameHasher } from './name-hasher';

const digest = (text: string): string => createHash('sha256').update(text).digest('base64url');

/** States the stored format independently of the implementation. */
function hashAsStored(name: string): string {
  const [, kind = '', id, time = ''] = /^([^:]*:)?(.*?)([@~]\d+)?$/s.exec(name)!;
  const idHash = digest(`request id ${id}`);
  return `~${idHash.slice(0, 6)}${digest(idHash.slice(6) + kind + time).slice(0, 16)}`;
}

it('hashes any name in the stored format', async () => {
  const names = fc.array(fc.string({ unit: fc.constantFrom(...'ab:@~/-.019\né') }));
  await fc.assert(
    fc.property(names, (batch) => {
      const hasher = new NameHasher(digest);
      for (const name of batch) {
        expect(hasher.getIdPrefix(name)).toBe(hashAsStored(name).slice(0, ID_PREFIX_LENGTH));
        expect(hasher.hashName(name)).toBe(hashAsStored(name));
      }
    }),
  );
});
