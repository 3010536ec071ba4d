import { randomBytes } from 'node:crypto';
import type * as NodeModule from 'node:module';
import released from '../vectors/at-rest.json';
import type * as AtRestModule from './at-rest';
import type * as ImplementationModule from './implementation';
import type * as WasmModule from './libsodium-wasm';

interface Wrappers {
  readonly ready: Promise<void>;
  readonly libsodium: { HEAPU8: Uint8Array; _crypto_aead_xchacha20poly1305_ietf_decrypt: () => number };
}

const random = (length: number) => new Uint8Array(randomBytes(length));
const hex = (data: Uint8Array) => Buffer.from(data).toString('hex');

/** Loads fresh copies of the modules, as if the given packages were not installed. */
function loadWithout(...hidden: string[]) {
  jest.resetModules();
  const requested: string[] = [];
  const load = (name: string): unknown => {
    requested.push(name);
    if (hidden.includes(name)) throw new Error(`Cannot find module '${name}'\nRequire stack:`);
    return jest.requireActual(name);
  };
  jest.doMock('node:module', () => ({
    ...jest.requireActual<typeof NodeModule>('node:module'),
    createRequire: () => load,
  }));
  const { atRest } = jest.requireActual<typeof AtRestModule>('./at-rest');
  const { loadWasmCipher } = jest.requireActual<typeof WasmModule>('./libsodium-wasm');
  const implementation = jest.requireActual<typeof ImplementationModule>('./implementation');
  const store = atRest(Buffer.from(released.key, 'hex'), random);
  const expectReleasedBlobsToOpen = () => {
    for (const { blob, context, plaintext } of released.cases)
      expect(hex(store.open(Buffer.from(blob, 'hex'), context))).toBe(plaintext);
  };
  return { store, loadWasmCipher, implementation, requested, expectReleasedBlobsToOpen };
}
const getWrappers = () => jest.requireActual<Wrappers>('libsodium-wrappers');
const yieldToEventLoop = () => new Promise((resolve) => setImmediate(resolve));

describe('if native libsodium loads', () => {
  it('does not load libsodium-wrappers', () => {
    const { requested, expectReleasedBlobsToOpen } = loadWithout();
    expectReleasedBlobsToOpen();
    expect(requested).toEqual(['sodium-native']);
  });
});

describe('without native libsodium', () => {
  it('works immediately, and switches to WebAssembly once it has loaded', async () => {
    const { store, expectReleasedBlobsToOpen } = loadWithout('sodium-native');
    const secret = random(256);
    const early = store.seal(secret, 'row');
    expectReleasedBlobsToOpen();
    await getWrappers().ready;
    await yieldToEventLoop();
    const decrypt = jest.spyOn(getWrappers().libsodium, '_crypto_aead_xchacha20poly1305_ietf_decrypt');
    expect(hex(store.open(early, 'row'))).toBe(hex(secret));
    expect(decrypt).toHaveBeenCalled();
    expectReleasedBlobsToOpen();
  });

  it('keeps working if libsodium-wrappers does not load either', async () => {
    const { expectReleasedBlobsToOpen } = loadWithout('sodium-native', 'libsodium-wrappers');
    expectReleasedBlobsToOpen();
    await yieldToEventLoop();
    expectReleasedBlobsToOpen();
  });
});

describe('the reported implementation', () => {
  const missing = (name: string) => `${name} failed to load: Cannot find module '${name}'`;

  it('is native libsodium if that loads', async () => {
    const { implementation, requested } = loadWithout();
    const native = { library: 'sodium-native', fallbackReasons: [] };
    expect(implementation.loadSignatureImplementation()).toEqual(native);
    expect(await implementation.loadAtRestImplementation()).toEqual(native);
    expect(requested).toEqual(['sodium-native']);
  });

  it('needs no WebAssembly for signatures', () => {
    const { implementation, requested } = loadWithout('sodium-native');
    const expected = { library: 'node:crypto', fallbackReasons: [missing('sodium-native')] };
    expect(implementation.loadSignatureImplementation()).toEqual(expected);
    expect(requested).toEqual(['sodium-native']);
  });

  it('is the WebAssembly cipher that stored secrets then use', async () => {
    const { implementation, requested, expectReleasedBlobsToOpen } = loadWithout('sodium-native');
    const expected = { library: 'libsodium-wrappers', fallbackReasons: [missing('sodium-native')] };
    expect(await implementation.loadAtRestImplementation()).toEqual(expected);
    expectReleasedBlobsToOpen();
    expect(requested).toEqual(['sodium-native', 'libsodium-wrappers']);
  });

  it('includes both reasons if neither package loads', async () => {
    const { implementation } = loadWithout('sodium-native', 'libsodium-wrappers');
    expect(await implementation.loadAtRestImplementation()).toEqual({
      library: '@noble/ciphers',
      fallbackReasons: [missing('sodium-native'), missing('libsodium-wrappers')],
    });
  });
});

describe('the WebAssembly cipher', () => {
  let cipher: WasmModule.XChaCha20Poly1305;
  beforeAll(async () => {
    cipher = await loadWithout().loadWasmCipher();
  });
  const [key, nonce, associatedData] = [random(32), random(24), random(10)];

  it.each([16, 32, 63, 64, 100, 256, 1000])('leaves no part of the key or a %d-byte secret in memory', (length) => {
    const secret = random(length);
    const findRemains = () => {
      const memory = Buffer.from(getWrappers().libsodium.HEAPU8.buffer);
      const parts = [key, secret].flatMap((bytes) => [bytes.subarray(0, 12), bytes.subarray(-12)]);
      return parts.map((part) => memory.indexOf(part));
    };
    const sealed = cipher.seal(key, nonce, associatedData, secret);
    expect(findRemains()).toEqual([-1, -1, -1, -1]);
    expect(hex(cipher.open(key, nonce, associatedData, sealed) as Uint8Array)).toBe(hex(secret));
    expect(findRemains()).toEqual([-1, -1, -1, -1]);
  });

  it('handles a secret that is larger than its initial memory', () => {
    const secret = random(5_000_000);
    const opened = cipher.open(key, nonce, associatedData, cipher.seal(key, nonce, associatedData, secret));
    expect(Buffer.compare(opened as Uint8Array, secret)).toBe(0);
  });
});
