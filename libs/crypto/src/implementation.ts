/** Reports which libraries perform the cryptography, so that a service can log a fallback. */
import { getNativeFailure, libsodium } from './libsodium';
import { loadWasmCipherOnce } from './libsodium-wasm';

/** Every choice of library gives the same results, and only their speed differs. */
export interface Implementation {
  readonly library: 'sodium-native' | 'node:crypto' | 'libsodium-wrappers' | '@noble/ciphers';
  /** Explains why each preferred package is not in use. It is empty if native libsodium has loaded. */
  readonly fallbackReasons: readonly string[];
}

/** Returns the library that this thread uses for signatures and key agreement. */
export function loadSignatureImplementation(): Implementation {
  if (libsodium()) return { library: 'sodium-native', fallbackReasons: [] };
  return { library: 'node:crypto', fallbackReasons: [describeFailure('sodium-native', getNativeFailure())] };
}

/**
 * Returns the library that this thread uses to encrypt stored secrets. Call it only if there are such secrets, because
 * it may load a WebAssembly module, which reserves about 10 GB of address space.
 */
export async function loadAtRestImplementation(): Promise<Implementation> {
  const { library, fallbackReasons } = loadSignatureImplementation();
  if (library === 'sodium-native') return { library, fallbackReasons };
  try {
    await loadWasmCipherOnce();
    return { library: 'libsodium-wrappers', fallbackReasons };
  } catch (error) {
    const wasmReason = describeFailure('libsodium-wrappers', error);
    return { library: '@noble/ciphers', fallbackReasons: [...fallbackReasons, wasmReason] };
  }
}

/** Uses only the first line of the error, because a loader appends every path that it tried. */
function describeFailure(packageName: string, error: unknown): string {
  const message = (error as Partial<Error> | undefined)?.message ?? String(error);
  return `${packageName} failed to load: ${message.split('\n')[0]}`;
}
