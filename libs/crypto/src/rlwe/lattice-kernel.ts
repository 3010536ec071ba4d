/** The individual kernel operations of a parameter set, for benchmarks. */
import { randomBytes } from 'node:crypto';
import { gaussian } from './encrypt';
import { rlweParameters, type RlweSuiteName } from './parameters';
import { Ring } from './ring';

export type LatticeKernel = ReturnType<typeof latticeKernel>;

/**
 * Prepares each kernel operation on one ring element modulo one prime, for benchmarks.
 *
 * **Unreviewed:** the lattice cipher is Secagg's own code, and no cryptographer has reviewed it (docs/design/rlwe.md).
 */
export function latticeKernel(suite: RlweSuiteName) {
  const ring = new Ring(rlweParameters[suite]);
  const { kernel, degree } = ring;
  const [{ p }] = ring.moduli;
  const [a, b, out, packed] = [4, 4, 4, 4].map((width) => kernel.take(width * degree));
  const integers = kernel.take(16 * degree);
  const source = new Uint8Array(randomBytes(8 * degree + degree / 8));
  const words = 4 * degree;
  return {
    degree,
    /** Returns the buffer that `forward` and `inverse` transform in place, modulo the first prime. */
    input: (): Uint32Array => kernel.words(a, degree),
    /**
     * For each operation, `bytes` is the size of a memory copy with the same minimum traffic: half the sum of the bytes
     * read and written.
     */
    operations: {
      forward: { run: () => ring.forward(0, a), bytes: words },
      inverse: { run: () => ring.inverse(0, a), bytes: words },
      multiply: { run: () => ring.multiply(0, out, a, b), bytes: 1.5 * words },
      gaussian: {
        run: () => kernel.scoped(() => void gaussian(kernel, degree, () => source.slice())),
        bytes: (source.length + words) / 2,
      },
      scale_up: { run: () => ring.scaleUp(0, out, integers, degree, 28), bytes: 2.5 * words },
      pack: { run: () => kernel.call.pack(packed, a, degree), bytes: (words + (13 * degree) / 4) / 2 },
      unpack: { run: () => void kernel.call.unpack(out, packed, degree, p), bytes: (words + (13 * degree) / 4) / 2 },
    },
  };
}
