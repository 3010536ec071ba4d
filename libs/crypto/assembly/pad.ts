/**
 * AssemblyScript kernel for the `pad` suite: seed commitments, keystream keys and word sums. AES runs outside the
 * kernel. Like `rlwe.ts`, this file is compiled with and without SIMD, and both builds give identical results. No
 * branch or memory index depends on a secret value.
 *
 * SHA-256 (FIPS 180-4) hashes four equal-length messages in parallel lanes, in about the time of one.
 */

const roundConstants = memory.data<u32>([
  0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5, 0xd807aa98, 0x12835b01,
  0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174, 0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc,
  0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da, 0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147,
  0x06ca6351, 0x14292967, 0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
  0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070, 0x19a4c116, 0x1e376c08,
  0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3, 0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208,
  0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
]);
const initial = memory.data<u32>([
  0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
]);
/** Precomputed SHA-256 states after the HMAC inner (0x36) and outer (0x5c) pad blocks of an empty key. */
const withoutKey = memory.data<u32>([
  0xf454dead, 0x9725214f, 0x90daf2a0, 0xdf1228ea, 0x64e5750f, 0xa3924181, 0x824a932b, 0xf8e04e32, 0xd385480f, 0x7abb6477,
  0x37c9c538, 0x5dd82467, 0x8e043a72, 0x753434b0, 0xdeb82818, 0x361d45a6,
]);

const LANES: usize = 4;
const BLOCK: usize = 64;
const DIGEST: usize = 32;

// Working memory for all lanes: the 64-word message schedule, the 8-word state, and one block and one digest per lane.
const WORKING: usize = 1024 + 128 + LANES * BLOCK + LANES * DIGEST;
const schedule = memory.data(<i32>WORKING, 16);
const state = schedule + 1024;
const blocks = state + 128;
const inner = blocks + LANES * BLOCK;

@inline
function rotate(x: v128, n: i32): v128 {
  return v128.or(v128.shr<u32>(x, n), v128.shl<u32>(x, 32 - n));
}

@inline
function bigEndian(x: v128): v128 {
  return v128.shuffle<u8>(x, x, 3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12);
}

/** Compresses one block per lane. The blocks are `stride` bytes apart. */
function compress(data: usize, stride: usize): void {
  if (ASC_FEATURE_SIMD) {
    for (let i: usize = 0; i < BLOCK; i += 16) {
      const m0 = v128.load(data + i);
      const m1 = v128.load(data + stride + i);
      const m2 = v128.load(data + 2 * stride + i);
      const m3 = v128.load(data + 3 * stride + i);
      const low01 = v128.shuffle<u32>(m0, m1, 0, 4, 1, 5);
      const low23 = v128.shuffle<u32>(m2, m3, 0, 4, 1, 5);
      const high01 = v128.shuffle<u32>(m0, m1, 2, 6, 3, 7);
      const high23 = v128.shuffle<u32>(m2, m3, 2, 6, 3, 7);
      const to = schedule + (i << 2);
      v128.store(to, bigEndian(v128.shuffle<u64>(low01, low23, 0, 2)));
      v128.store(to, bigEndian(v128.shuffle<u64>(low01, low23, 1, 3)), 16);
      v128.store(to, bigEndian(v128.shuffle<u64>(high01, high23, 0, 2)), 32);
      v128.store(to, bigEndian(v128.shuffle<u64>(high01, high23, 1, 3)), 48);
    }
    for (let w = schedule + 256; w < schedule + 1024; w += 16) {
      const x = v128.load(w - 240);
      const y = v128.load(w - 32);
      const s0 = v128.xor(v128.xor(rotate(x, 7), rotate(x, 18)), v128.shr<u32>(x, 3));
      const s1 = v128.xor(v128.xor(rotate(y, 17), rotate(y, 19)), v128.shr<u32>(y, 10));
      const before = v128.add<u32>(v128.load(w - 256), v128.load(w - 112));
      v128.store(w, v128.add<u32>(before, v128.add<u32>(s0, s1)));
    }
    let a = v128.load(state);
    let b = v128.load(state, 16);
    let c = v128.load(state, 32);
    let d = v128.load(state, 48);
    let e = v128.load(state, 64);
    let f = v128.load(state, 80);
    let g = v128.load(state, 96);
    let h = v128.load(state, 112);
    for (let i: usize = 0; i < 256; i += 4) {
      const input = v128.add<u32>(v128.load_splat<u32>(roundConstants + i), v128.load(schedule + (i << 2)));
      const s1 = v128.xor(v128.xor(rotate(e, 6), rotate(e, 11)), rotate(e, 25));
      const choice = v128.xor(g, v128.and(e, v128.xor(f, g)));
      const t = v128.add<u32>(v128.add<u32>(h, s1), v128.add<u32>(choice, input));
      const s0 = v128.xor(v128.xor(rotate(a, 2), rotate(a, 13)), rotate(a, 22));
      const majority = v128.or(v128.and(a, b), v128.and(c, v128.or(a, b)));
      h = g;
      g = f;
      f = e;
      e = v128.add<u32>(d, t);
      d = c;
      c = b;
      b = a;
      a = v128.add<u32>(t, v128.add<u32>(s0, majority));
    }
    v128.store(state, v128.add<u32>(v128.load(state), a));
    v128.store(state, v128.add<u32>(v128.load(state, 16), b), 16);
    v128.store(state, v128.add<u32>(v128.load(state, 32), c), 32);
    v128.store(state, v128.add<u32>(v128.load(state, 48), d), 48);
    v128.store(state, v128.add<u32>(v128.load(state, 64), e), 64);
    v128.store(state, v128.add<u32>(v128.load(state, 80), f), 80);
    v128.store(state, v128.add<u32>(v128.load(state, 96), g), 96);
    v128.store(state, v128.add<u32>(v128.load(state, 112), h), 112);
  } else {
    for (let lane: usize = 0; lane < LANES; lane++) compressOne(state + (lane << 2), data + lane * stride);
  }
}

/** Compresses one block for a single lane, whose state words are 16 bytes apart. */
function compressOne(own: usize, data: usize): void {
  for (let i: usize = 0; i < BLOCK; i += 4) store<u32>(schedule + i, bswap<u32>(load<u32>(data + i)));
  for (let w = schedule + BLOCK; w < schedule + 256; w += 4) {
    const x = load<u32>(w - 60);
    const y = load<u32>(w - 8);
    const s0 = rotr<u32>(x, 7) ^ rotr<u32>(x, 18) ^ (x >> 3);
    const s1 = rotr<u32>(y, 17) ^ rotr<u32>(y, 19) ^ (y >> 10);
    store<u32>(w, load<u32>(w - 64) + s0 + load<u32>(w - 28) + s1);
  }
  let a = load<u32>(own);
  let b = load<u32>(own, 16);
  let c = load<u32>(own, 32);
  let d = load<u32>(own, 48);
  let e = load<u32>(own, 64);
  let f = load<u32>(own, 80);
  let g = load<u32>(own, 96);
  let h = load<u32>(own, 112);
  for (let i: usize = 0; i < 256; i += 4) {
    const s1 = rotr<u32>(e, 6) ^ rotr<u32>(e, 11) ^ rotr<u32>(e, 25);
    const t = h + s1 + (g ^ (e & (f ^ g))) + load<u32>(roundConstants + i) + load<u32>(schedule + i);
    const s0 = rotr<u32>(a, 2) ^ rotr<u32>(a, 13) ^ rotr<u32>(a, 22);
    const majority = (a & b) | (c & (a | b));
    h = g;
    g = f;
    f = e;
    e = d + t;
    d = c;
    c = b;
    b = a;
    a = t + s0 + majority;
  }
  store<u32>(own, load<u32>(own) + a);
  store<u32>(own, load<u32>(own, 16) + b, 16);
  store<u32>(own, load<u32>(own, 32) + c, 32);
  store<u32>(own, load<u32>(own, 48) + d, 48);
  store<u32>(own, load<u32>(own, 64) + e, 64);
  store<u32>(own, load<u32>(own, 80) + f, 80);
  store<u32>(own, load<u32>(own, 96) + g, 96);
  store<u32>(own, load<u32>(own, 112) + h, 112);
}

/** Writes the 32-byte digests of all lanes consecutively. */
function finish(out: usize): void {
  for (let lane: usize = 0; lane < LANES; lane++)
    for (let i: usize = 0; i < 8; i++)
      store<u32>(out + lane * DIGEST + (i << 2), bswap<u32>(load<u32>(state + (i << 4) + (lane << 2))));
}

/**
 * Appends SHA-256 padding to a message of `length` bytes that follows `before` bytes already hashed. Returns the padded
 * length in bytes.
 */
function pad(message: usize, length: usize, before: usize): usize {
  const end = (length + 9 + BLOCK - 1) & ~(BLOCK - 1);
  memory.fill(message + length, 0, end - length);
  store<u8>(message + length, 0x80);
  store<u32>(message + end - 4, bswap<u32>(<u32>((before + length) << 3)));
  return end;
}

/** Hashes one padded message per lane. The messages are consecutive and `length` bytes each. */
function takeAll(messages: usize, length: usize): void {
  for (let at: usize = 0; at < length; at += BLOCK) compress(messages + at, length);
}

function start(from: usize): void {
  for (let i: usize = 0; i < 8; i++)
    for (let lane: usize = 0; lane < LANES; lane++)
      store<u32>(state + (i << 4) + (lane << 2), load<u32>(from + (i << 2)));
}

/**
 * Initialises each lane with the HMAC (RFC 2104) pad block of its 32-byte key.
 * @param keys The address of the keys, or 0 for empty keys.
 */
function startWithKeys(keys: usize, byte: u8): void {
  if (keys == 0) return start(byte == 0x36 ? withoutKey : withoutKey + DIGEST);
  start(initial);
  memory.fill(blocks, byte, LANES * BLOCK);
  for (let lane: usize = 0; lane < LANES; lane++)
    for (let i: usize = 0; i < DIGEST; i += 8) {
      const at = blocks + lane * BLOCK + i;
      store<u64>(at, load<u64>(at) ^ load<u64>(keys + lane * DIGEST + i));
    }
  compress(blocks, BLOCK);
}

/**
 * Computes HMAC-SHA256 under four 32-byte keys. The messages must already be padded, and `length` includes the padding.
 */
function hmac(out: usize, keys: usize, messages: usize, length: usize): void {
  startWithKeys(keys, 0x36);
  takeAll(messages, length);
  finish(inner);
  startWithKeys(keys, 0x5c);
  for (let lane: usize = 0; lane < LANES; lane++) {
    memory.copy(blocks + lane * BLOCK, inner + lane * DIGEST, DIGEST);
    pad(blocks + lane * BLOCK, DIGEST, BLOCK);
  }
  compress(blocks, BLOCK);
  finish(out);
}

/** Pads a template message and copies it to every lane. Callers then patch the few bytes that differ between lanes. */
function spread(message: usize, length: usize, before: usize): usize {
  const end = pad(message, length, before);
  for (let lane: usize = 1; lane < LANES; lane++) memory.copy(message + lane * end, message, end);
  return end;
}

/**
 * Derives a 32-byte key from each seed with HKDF-SHA256 (RFC 5869) and an empty salt.
 *
 * @param seeds The 32-byte seeds, 64 bytes apart. Overwritten.
 * @param count The number of seeds, a multiple of 4.
 * @param pieces One u32 per seed.
 * @param info The HKDF info, in a buffer large enough for four padded copies. It must end with the big-endian piece and
 * the counter byte 1 that HKDF-Expand appends.
 */
export function streamKeys(keys: usize, seeds: usize, count: u32, pieces: usize, info: usize, length: usize): void {
  const end = spread(info, length, BLOCK);
  for (let i: u32 = 0; i < count; i += <u32>LANES) {
    for (let lane: usize = 0; lane < LANES; lane++) {
      pad(seeds + lane * BLOCK, DIGEST, BLOCK);
      store<u32>(info + lane * end + length - 5, bswap<u32>(load<u32>(pieces + (lane << 2))));
    }
    hmac(keys, 0, seeds, BLOCK);
    hmac(keys, keys, info, end);
    keys += LANES * DIGEST;
    seeds += LANES * BLOCK;
    pieces += LANES << 2;
  }
  memory.fill(schedule, 0, WORKING);
}

/**
 * Computes the SHA-256 commitment to each seed. The other parameters are as for {@link streamKeys}.
 *
 * @param message A template that ends with the big-endian piece, a four-byte length and the seed.
 */
export function commitments(
  digests: usize,
  seeds: usize,
  count: u32,
  pieces: usize,
  message: usize,
  length: usize,
): void {
  const end = spread(message, length, 0);
  for (let i: u32 = 0; i < count; i += <u32>LANES) {
    for (let lane: usize = 0; lane < LANES; lane++) {
      const seed = message + lane * end + length - DIGEST;
      store<u32>(seed - 8, bswap<u32>(load<u32>(pieces + (lane << 2))));
      memory.copy(seed, seeds + lane * BLOCK, DIGEST);
    }
    start(initial);
    takeAll(message, end);
    finish(digests);
    digests += LANES * DIGEST;
    seeds += LANES * BLOCK;
    pieces += LANES << 2;
  }
  memory.fill(schedule, 0, WORKING);
}

/**
 * Computes HMAC-SHA256 of equal-length messages, each under its own 32-byte key. Each result overwrites its key.
 *
 * @param count The number of messages, a multiple of 4.
 * @param messages The messages, spaced by their padded length.
 */
export function hmacs(keys: usize, count: u32, messages: usize, length: usize): void {
  for (let i: u32 = 0; i < count; i += <u32>LANES) {
    let end: usize = 0;
    for (let lane: usize = 0; lane < LANES; lane++) end = pad(messages + lane * end, length, BLOCK);
    hmac(keys, keys, messages, end);
    keys += LANES * DIGEST;
    messages += LANES * end;
  }
  memory.fill(schedule, 0, WORKING);
}

// Words mod 2^b are stored as u64. Overflow is harmless because 2^b divides 2^64, and words are masked when read.

@inline
function maskOf(bits: u32): u64 {
  return (<u64>1 << bits) - 1;
}

/** Adds the i-th word of a packed vector to sums[i]. May read up to 16 bytes past the end of the vector. */
export function addWords(sums: usize, packed: usize, count: u32, bits: u32): void {
  const end = sums + (<usize>count << 3);
  if (ASC_FEATURE_SIMD && bits == 48) {
    const zero = i64x2.splat(0);
    for (; sums < end; sums += 16, packed += 12) {
      const two = v128.shuffle<u8>(v128.load(packed), zero, 0, 1, 2, 3, 4, 5, 16, 16, 6, 7, 8, 9, 10, 11, 16, 16);
      v128.store(sums, v128.add<u64>(v128.load(sums), two));
    }
  } else {
    if (ASC_FEATURE_SIMD && bits == 16)
      for (; sums + 32 <= end; sums += 32, packed += 8) {
        const four = v128.load_ext<u16>(packed);
        v128.store(sums, v128.add<u64>(v128.load(sums), i64x2.extend_low_i32x4_u(four)));
        v128.store(sums, v128.add<u64>(v128.load(sums, 16), i64x2.extend_high_i32x4_u(four)), 16);
      }
    const mask = maskOf(bits);
    for (let bit: usize = 0; sums < end; sums += 8, bit += bits)
      store<u64>(sums, load<u64>(sums) + ((load<u64>(packed + (bit >> 3)) >> (<u64>bit & 7)) & mask));
  }
}

/**
 * Adds two packed vectors word by word, without unpacking them. With the top bit of every word cleared, an ordinary
 * multi-limb addition cannot carry from one word into the next. The top bits are then added by exclusive or.
 *
 * @param bytes The length of both vectors, a multiple of `period`.
 * @param topBits A mask of `period` bytes that selects the top bit of each word. The pattern repeats after that.
 */
export function addPacked(sum: usize, addend: usize, bytes: usize, topBits: usize, period: usize): void {
  for (const end = sum + bytes; sum < end; sum += period, addend += period) {
    let carry: u64 = 0;
    for (let i: usize = 0; i < period; i += 8) {
      const top = load<u64>(topBits + i);
      const a = load<u64>(sum + i);
      const b = load<u64>(addend + i);
      const low = a & ~top;
      const total = low + (b & ~top);
      // Every limb contains a top bit, which absorbs the incoming carry. That carry therefore never leaves the limb.
      store<u64>(sum + i, (total + carry) ^ ((a ^ b) & top));
      carry = <u64>(total < low);
    }
  }
}

export function subtractWords(sums: usize, words: usize, count: u32): void {
  for (const end = sums + (<usize>count << 3); sums < end; sums += 8, words += 8)
    store<u64>(sums, load<u64>(sums) - load<u64>(words));
}

/**
 * Adds integers to the sums.
 * @param integers f64 values below 2^53 in magnitude.
 */
export function addIntegers(sums: usize, integers: usize, count: u32): void {
  for (const end = sums + (<usize>count << 3); sums < end; sums += 8, integers += 8)
    store<u64>(sums, load<u64>(sums) + <u64>(<i64>load<f64>(integers)));
}

/** Packs b-bit words. May write up to 8 bytes past the end of the output. */
export function packWords(packed: usize, words: usize, count: u32, bits: u32): void {
  const mask = maskOf(bits);
  // The bits that have not been written yet, and their count.
  let rest: u64 = 0;
  let length: u64 = 0;
  for (const end = words + (<usize>count << 3); words < end; words += 8) {
    const word = load<u64>(words) & mask;
    rest |= word << length;
    length += bits;
    if (length >= 64) {
      store<u64>(packed, rest);
      packed += 8;
      length -= 64;
      rest = word >> (<u64>bits - length);
    }
  }
  store<u64>(packed, rest);
}

/** Converts b-bit words to f64, as either unsigned or two's complement values. */
export function readWords(values: usize, words: usize, count: u32, bits: u32, isSigned: bool): void {
  const above = <u64>(64 - bits);
  for (const end = words + (<usize>count << 3); words < end; words += 8, values += 8) {
    const word = load<u64>(words) << above;
    store<f64>(values, isSigned ? <f64>(<i64>word >> <i64>above) : <f64>(word >> above));
  }
}
