/** Recomputes vectors/lattice.json with the second implementation. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { centred, unpack } from '../packing.mjs';
import { drawnElement, latticeCipher } from '../rlwe.mjs';

interface Case {
  readonly suite: 'rlwe-2048' | 'rlwe-4096';
  readonly bits: number;
  readonly dimension: number;
  readonly epoch_hash: string;
  readonly config_hash: string;
  readonly elements: readonly (readonly { readonly first: readonly number[]; readonly sha256: string }[])[];
  readonly contributions: readonly { readonly values: readonly number[]; readonly ciphertext: string }[];
  readonly piece_sum: string;
  readonly opened: readonly number[] | null;
  readonly words: string;
}

const { cases } = JSON.parse(readFileSync(join(__dirname, '../../../../vectors/lattice.json'), 'utf8')) as {
  cases: Case[];
};
const unhex = (text: string) => Buffer.from(text, 'hex');
const PRIMES = [67084289, 67043329, 66994177, 66969601];

it.each(cases)('reproduces the $suite vector with $dimension words of $bits bits', (vector) => {
  const { suite, bits, dimension } = vector;
  const config = {
    suite,
    epoch_hash: unhex(vector.epoch_hash),
    hash: unhex(vector.config_hash),
    layout: { word_bits: bits },
  };
  const cipher = latticeCipher(config, dimension);
  vector.elements.forEach((primes, l) =>
    primes.forEach(({ first, sha256 }, i) => {
      const drawn = drawnElement(config, l, PRIMES[i], cipher.key.dimension);
      expect(drawn.slice(0, 4)).toEqual(first);
      expect(
        createHash('sha256')
          .update(new Uint8Array(Uint32Array.from(drawn).buffer))
          .digest('hex'),
      ).toBe(sha256);
    }),
  );
  const words = cipher.total(
    vector.contributions.map(({ ciphertext }) => cipher.open(unhex(ciphertext), 'ciphertext')),
    [unpack(unhex(vector.piece_sum), cipher.key.dimension, cipher.key.bits, 'piece sum')],
  );
  expect([...words]).toEqual([...unpack(unhex(vector.words), dimension, bits, 'words')]);
  const values = Array.from(words, (word) => centred(word, bits));
  if (vector.opened === null) expect(values.every((value) => value === -(2 ** (bits - 1)))).toBe(true);
  else {
    expect(values).toEqual(vector.opened);
    const sums = values.map((_, k) =>
      vector.contributions.reduce((sum, contribution) => sum + contribution.values[k], 0),
    );
    expect(sums).toEqual(vector.opened);
  }
});

it('covers both suites and an undecodable sum', () => {
  expect(new Set(cases.map(({ suite }) => suite)).size).toBe(2);
  expect(cases.some(({ opened }) => opened === null)).toBe(true);
});
