import { suiteBytes } from '@secagg/crypto/internal/suites/suite';
import { chooseSuite } from './choose-suite';

const shape = { dimension: 100_000, bits: 26, maxParticipants: 300, members: 7, pieces: 21 };

it('selects the lattice suite for long vectors and `pad` for short ones', () => {
  expect(chooseSuite(['pad', 'rlwe-4096'], shape)).toBe('rlwe-4096');
  expect(chooseSuite(['pad', 'rlwe-4096'], { ...shape, dimension: 1024 })).toBe('pad');
  expect(chooseSuite(['rlwe-2048'], { ...shape, dimension: 1024 })).toBe('rlwe-2048');
});

it('selects `pad` when only its shorter ciphertexts fit in the transcript', () => {
  const many = { ...shape, maxParticipants: 2500 };
  expect(() => chooseSuite(['rlwe-4096'], many)).toThrow('the limit is 1 GB');
  expect(chooseSuite(['pad', 'rlwe-4096'], many)).toBe('pad');
});

it('rejects a round whose transcript could be too large to store', () => {
  for (const suites of [['pad'], ['rlwe-4096'], ['pad', 'rlwe-4096']] as const)
    expect(() => chooseSuite(suites, { ...shape, maxParticipants: 3000 })).toThrow(
      expect.objectContaining({ code: 'invalid', details: { path: 'maxParticipants' } }),
    );
});

it('reports the ciphertext and piece sizes of each suite', () => {
  expect(suiteBytes('rlwe-4096', 100_000, 25, 300)).toEqual({ ciphertext: 441_560, piece: 8192 });
  expect(suiteBytes('pad', 100_000, 25, 300)).toEqual({ ciphertext: 312_500, piece: 312_500 });
});
