import { padKernel } from '../kernel';

const utf8 = new TextEncoder();
const version = utf8.encode('HPKE-v1');
const firstBlock = Uint8Array.of(1);

/** Returns the KEM's suite_id, `"KEM" || I2OSP(kem_id, 2)` (RFC 9180 section 4.1). */
export function kemSuiteId(kemId: number): Uint8Array {
  return Buffer.concat([utf8.encode('KEM'), twoBytes(kemId)]);
}

/**
 * Returns the key schedule's suite_id, `"HPKE" || I2OSP(kem_id, 2) || I2OSP(kdf_id, 2) || I2OSP(aead_id, 2)` (RFC 9180
 * section 5.1).
 */
export function hpkeSuiteId(kemId: number, kdfId: number, aeadId: number): Uint8Array {
  return Buffer.concat([utf8.encode('HPKE'), twoBytes(kemId), twoBytes(kdfId), twoBytes(aeadId)]);
}

/**
 * Returns a batched LabeledExtract (RFC 9180 section 4) for one suite and label, with the constant prefix encoded once.
 * All inputs in a batch must have the same length.
 */
export function labeledExtract(
  suiteId: Uint8Array,
  label: string,
): (salts: readonly Uint8Array[], inputKeyMaterials: readonly Uint8Array[]) => Uint8Array[] {
  const prefix = Buffer.concat([version, suiteId, utf8.encode(label)]);
  // HKDF-Extract is HMAC keyed with the salt, and an empty salt is padded with zeros (RFC 5869 section 2.2).
  return (salts, inputKeyMaterials) =>
    hmacEach(
      salts,
      inputKeyMaterials.map((input) => [prefix, input]),
    );
}

/**
 * Returns a batched LabeledExpand (RFC 9180 section 4) for one suite, label and output length. Each `info` is given in
 * parts, and all `info` values in a batch must have the same length.
 *
 * @param length From 1 to 32 bytes, which is all that these suites need. HKDF-Expand is then the single HMAC T(1) (RFC
 * 5869 section 2.3).
 */
export function labeledExpand(
  suiteId: Uint8Array,
  label: string,
  length: number,
): (pseudoRandomKeys: readonly Uint8Array[], infos: readonly (readonly Uint8Array[])[]) => Uint8Array[] {
  const prefix = Buffer.concat([twoBytes(length), version, suiteId, utf8.encode(label)]);
  return (pseudoRandomKeys, infos) => {
    const blocks = hmacEach(
      pseudoRandomKeys,
      infos.map((info) => [prefix, ...info, firstBlock]),
    );
    if (length === HMAC_BYTES) return blocks;
    return blocks.map((block) => {
      const output = block.slice(0, length);
      block.fill(0);
      return output;
    });
  };
}

function twoBytes(value: number): Uint8Array {
  return Uint8Array.of(value >>> 8, value & 0xff);
}

const HMAC_BYTES = 32;
/** The SHA-256 block size. */
const BLOCK_BYTES = 64;

/**
 * Computes HMAC-SHA256 (RFC 2104) of several equal-length messages, four at a time. Even a single message is a third
 * faster than with node:crypto, which has a microsecond of overhead per digest.
 *
 * @param keys One key per message, of up to 32 bytes.
 * @param messages The parts of each message, which are concatenated.
 * @param kernel Lets tests select the SIMD or scalar kernel.
 * @returns One 32-byte MAC per message, owned by the caller.
 */
export function hmacEach(
  keys: readonly Uint8Array[],
  messages: readonly (readonly Uint8Array[])[],
  kernel = padKernel(),
): Uint8Array[] {
  if (messages.length === 0) return [];
  const length = messages[0].reduce((sum, part) => sum + part.length, 0);
  const stride = BLOCK_BYTES * Math.ceil((length + 9) / BLOCK_BYTES);
  const count = 4 * Math.ceil(keys.length / 4);
  return kernel.scoped(() => {
    const macs = kernel.take(HMAC_BYTES * count);
    const texts = kernel.take(stride * count);
    const inPlace = kernel.bytes(macs, HMAC_BYTES * count);
    keys.forEach((key, i) => inPlace.set(key, HMAC_BYTES * i));
    const bytes = kernel.bytes(texts, stride * count);
    messages.forEach((parts, i) => {
      let at = stride * i;
      for (const part of parts) {
        bytes.set(part, at);
        at += part.length;
      }
    });
    kernel.call.hmacs(macs, count, texts, length);
    return keys.map((_, i) => inPlace.slice(HMAC_BYTES * i, HMAC_BYTES * (i + 1)));
  });
}
