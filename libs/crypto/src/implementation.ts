/** Reports which libraries perform the cryptography, so that a service can log a fallback. */
import { getNativeFailure, libsodium } from './libsodium';
import { loadWasmCipherOnce } from './libsodium-wasm';

/** Every choice of libraries gives the same results, and only their speed differs. */
export interface CryptoImplementation {
  /** The library for signatures and key agreement. */
  readonly signatures: 'sodium-native' | 'node:crypto';
  /** The library that encrypts stored secrets. */
  readonly atRest: 'sodium-native' | 'libsodium-wrappers' | '@noble/ciphers';
  /** Explains why each preferred package is not in use. It is empty if native libsodium has loaded. */
  readonly fallbackReasons: readonly string[];
}

/** Loads the libraries if necessary, and returns those that this thread uses. */
export async function loadCryptoImplementation(): Promise<CryptoImplementation> {
  if (libsodium()) return { signatures: 'sodium-native', atRest: 'sodium-native', fallbackReasons: [] };
  const nativeReason = describeFailure('sodium-native', getNativeFailure());
  try {
    await loadWasmCipherOnce();
    return { signatures: 'node:crypto', atRest: 'libsodium-wrappers', fallbackReasons: [nativeReason] };
  } catch (error) {
    const fallbackReasons = [nativeReason, describeFailure('libsodium-wrappers', error)];
    return { signatures: 'node:crypto', atRest: '@noble/ciphers', fallbackReasons };
  }
}

/** Uses only the first line of the error, because a loader appends every path that it tried. */
function describeFailure(packageName: string, error: unknown): string {
  const message = (error as Partial<Error> | undefined)?.message ?? String(error);
  return `${packageName} failed to load: ${message.split('\n')[0]}`;
}
