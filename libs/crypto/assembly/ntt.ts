/** The number-theoretic transforms of the `rlwe` suites, in the arithmetic of `residues.ts`. */
import { fold, fold1, mulHigh, shoup, shoup1 } from './residues';

/**
 * In-place negacyclic number-theoretic transform (Longa and Naehrig 2016, algorithm 1). The input is n coefficients
 * below p in natural order. The output is the values, below p, at the odd powers of the 2n-th root psi, in bit-reversed
 * order. `roots` contains psi^bitrev(k), followed by their Shoup quotients. Values grow by 2p per stage and are reduced
 * only at the end. With n <= 4096 there are at most 12 stages, so they stay below 25p.
 */
export function forward(a: usize, n: u32, roots: usize, p: u32): void {
  const quotients = roots + (<usize>n << 2);
  const one = <u32>(0x100000000 / <u64>p);
  if (ASC_FEATURE_SIMD) {
    const pp = i32x4.splat(p);
    const p2 = i32x4.splat(2 * p);
    let t: u32 = n >> 1;
    for (let m: u32 = 1; t >= 4; m <<= 1, t >>= 1) {
      for (let i: u32 = 0; i < m; i++) {
        const w = v128.load_splat<u32>(roots + (<usize>(m + i) << 2));
        const q = v128.load_splat<u32>(quotients + (<usize>(m + i) << 2));
        let x = a + (<usize>(2 * i * t) << 2);
        let y = x + (<usize>t << 2);
        for (const end = y; x < end; x += 16, y += 16) {
          const u = v128.load(x);
          const v = shoup(v128.load(y), w, q, pp);
          v128.store(x, v128.add<u32>(u, v));
          v128.store(y, v128.add<u32>(v128.sub<u32>(u, v), p2));
        }
      }
    }
    // Butterflies at distances 2 and 1 fall within a SIMD vector, so they need shuffles.
    for (let k: usize = 0, root: usize = n; k < <usize>n << 2; k += 32, root += 8) {
      const r = v128.load64_zero(roots + root);
      const s = v128.load64_zero(quotients + root);
      const v0 = v128.load(a + k);
      const v1 = v128.load(a + k, 16);
      const u = v128.shuffle<u32>(v0, v1, 0, 1, 4, 5);
      const v = shoup(
        v128.shuffle<u32>(v0, v1, 2, 3, 6, 7),
        v128.shuffle<u32>(r, r, 0, 0, 1, 1),
        v128.shuffle<u32>(s, s, 0, 0, 1, 1),
        pp,
      );
      const x = v128.add<u32>(u, v);
      const y = v128.add<u32>(v128.sub<u32>(u, v), p2);
      v128.store(a + k, v128.shuffle<u32>(x, y, 0, 1, 4, 5));
      v128.store(a + k, v128.shuffle<u32>(x, y, 2, 3, 6, 7), 16);
    }
    const ones = i32x4.splat(one);
    for (let k: usize = 0, root: usize = <usize>n << 1; k < <usize>n << 2; k += 32, root += 16) {
      const v0 = v128.load(a + k);
      const v1 = v128.load(a + k, 16);
      const u = v128.shuffle<u32>(v0, v1, 0, 2, 4, 6);
      const v = shoup(v128.shuffle<u32>(v0, v1, 1, 3, 5, 7), v128.load(roots + root), v128.load(quotients + root), pp);
      let x = v128.add<u32>(u, v);
      let y = v128.add<u32>(v128.sub<u32>(u, v), p2);
      x = fold(v128.sub<u32>(x, v128.mul<u32>(mulHigh(x, ones), pp)), pp);
      y = fold(v128.sub<u32>(y, v128.mul<u32>(mulHigh(y, ones), pp)), pp);
      v128.store(a + k, v128.shuffle<u32>(x, y, 0, 4, 1, 5));
      v128.store(a + k, v128.shuffle<u32>(x, y, 2, 6, 3, 7), 16);
    }
  } else {
    for (let m: u32 = 1, t: u32 = n >> 1; t > 0; m <<= 1, t >>= 1) {
      for (let i: u32 = 0; i < m; i++) {
        const w = load<u32>(roots + (<usize>(m + i) << 2));
        const q = load<u32>(quotients + (<usize>(m + i) << 2));
        let x = a + (<usize>(2 * i * t) << 2);
        let y = x + (<usize>t << 2);
        for (const end = y; x < end; x += 4, y += 4) {
          const u = load<u32>(x);
          const v = shoup1(load<u32>(y), w, q, p);
          store<u32>(x, u + v);
          store<u32>(y, u - v + 2 * p);
        }
      }
    }
    for (let k: usize = 0; k < <usize>n << 2; k += 4) {
      const v = load<u32>(a + k);
      store<u32>(a + k, fold1(v - <u32>((<u64>v * <u64>one) >> 32) * p, p));
    }
  }
}

/**
 * Inverse of {@link forward} (Longa and Naehrig 2016, algorithm 2). `roots` contains psi^-bitrev(k), followed by their
 * Shoup quotients. `scale` is 1/n mod p, and `scaleShoup` is its quotient. Values stay below 2p between stages.
 */
export function inverse(a: usize, n: u32, roots: usize, p: u32, scale: u32, scaleShoup: u32): void {
  const quotients = roots + (<usize>n << 2);
  if (ASC_FEATURE_SIMD) {
    const pp = i32x4.splat(p);
    const p2 = i32x4.splat(2 * p);
    for (let k: usize = 0, root: usize = <usize>n << 1; k < <usize>n << 2; k += 32, root += 16) {
      const v0 = v128.load(a + k);
      const v1 = v128.load(a + k, 16);
      const u = v128.shuffle<u32>(v0, v1, 0, 2, 4, 6);
      const v = v128.shuffle<u32>(v0, v1, 1, 3, 5, 7);
      const x = fold(v128.add<u32>(u, v), p2);
      const y = shoup(
        v128.add<u32>(v128.sub<u32>(u, v), p2),
        v128.load(roots + root),
        v128.load(quotients + root),
        pp,
      );
      v128.store(a + k, v128.shuffle<u32>(x, y, 0, 4, 1, 5));
      v128.store(a + k, v128.shuffle<u32>(x, y, 2, 6, 3, 7), 16);
    }
    for (let k: usize = 0, root: usize = n; k < <usize>n << 2; k += 32, root += 8) {
      const r = v128.load64_zero(roots + root);
      const s = v128.load64_zero(quotients + root);
      const v0 = v128.load(a + k);
      const v1 = v128.load(a + k, 16);
      const u = v128.shuffle<u32>(v0, v1, 0, 1, 4, 5);
      const v = v128.shuffle<u32>(v0, v1, 2, 3, 6, 7);
      const x = fold(v128.add<u32>(u, v), p2);
      const y = shoup(
        v128.add<u32>(v128.sub<u32>(u, v), p2),
        v128.shuffle<u32>(r, r, 0, 0, 1, 1),
        v128.shuffle<u32>(s, s, 0, 0, 1, 1),
        pp,
      );
      v128.store(a + k, v128.shuffle<u32>(x, y, 0, 1, 4, 5));
      v128.store(a + k, v128.shuffle<u32>(x, y, 2, 3, 6, 7), 16);
    }
    for (let t: u32 = 4, h: u32 = n >> 3; h > 0; t <<= 1, h >>= 1) {
      for (let i: u32 = 0; i < h; i++) {
        const w = v128.load_splat<u32>(roots + (<usize>(h + i) << 2));
        const q = v128.load_splat<u32>(quotients + (<usize>(h + i) << 2));
        let x = a + (<usize>(2 * i * t) << 2);
        let y = x + (<usize>t << 2);
        for (const end = y; x < end; x += 16, y += 16) {
          const u = v128.load(x);
          const v = v128.load(y);
          v128.store(x, fold(v128.add<u32>(u, v), p2));
          v128.store(y, shoup(v128.add<u32>(v128.sub<u32>(u, v), p2), w, q, pp));
        }
      }
    }
    const s = i32x4.splat(scale);
    const sq = i32x4.splat(scaleShoup);
    for (let k: usize = 0; k < <usize>n << 2; k += 16) v128.store(a + k, fold(shoup(v128.load(a + k), s, sq, pp), pp));
  } else {
    for (let t: u32 = 1, h: u32 = n >> 1; h > 0; t <<= 1, h >>= 1) {
      for (let i: u32 = 0; i < h; i++) {
        const w = load<u32>(roots + (<usize>(h + i) << 2));
        const q = load<u32>(quotients + (<usize>(h + i) << 2));
        let x = a + (<usize>(2 * i * t) << 2);
        let y = x + (<usize>t << 2);
        for (const end = y; x < end; x += 4, y += 4) {
          const u = load<u32>(x);
          const v = load<u32>(y);
          store<u32>(x, fold1(u + v, 2 * p));
          store<u32>(y, shoup1(u - v + 2 * p, w, q, p));
        }
      }
    }
    for (let k: usize = 0; k < <usize>n << 2; k += 4)
      store<u32>(a + k, fold1(shoup1(load<u32>(a + k), scale, scaleShoup, p), p));
  }
}
