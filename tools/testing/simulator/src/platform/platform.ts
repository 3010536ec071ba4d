/**
 * The simulated platform of one worker process. It loads the services once and reuses them for consecutive simulations.
 */
import type * as Crypto from 'node:crypto';
import { createHash } from 'node:crypto';
import { createRequire } from 'node:module';
import { type Dispatcher } from 'undici';
import { type ReportFilter } from '../input-attacks';
import { databasesModule, type Disk } from './databases';
import { getCurrentParty, createGlobals } from './globals';
import { serverModule } from './http-server';
import { Network, type NetworkReply, type NetworkEnvironment } from './network';
import { loadPrograms, type Programs } from './programs';
import { Scheduler } from './scheduler';
import { threadsModule } from './threads';
import { createTimers } from './timers';

/** The parts of the platform that differ between simulations. */
export interface SimulationEnvironment extends NetworkEnvironment {
  readonly disk: Disk;
  /** Called when a service reaches a crash point. May kill the service. */
  readonly passed: (point: string) => void;
  /** Called when a party's role moves to a new phase. */
  readonly moved: (transitions: object, from: string, to: string) => void;
  /** Called before a member signs its report. */
  readonly filterReport: ReportFilter;
}

export class Platform<Scenario> {
  readonly scheduler = new Scheduler();
  readonly programs: Programs<Scenario>;
  readonly network: Network;
  private fixture: SimulationEnvironment | undefined;

  /**
   * @param bundle the path of the bundle created by {@link bundlePrograms}
   * @param root a file in the workspace, used to resolve the packages that the services import
   */
  constructor(bundle: string, root: string) {
    const { scheduler } = this;
    const fixture = (): SimulationEnvironment => {
      if (!this.fixture) throw new Error('no simulation has started; call begin() first');
      return this.fixture;
    };
    const network = (this.network = new Network(scheduler, fixture));
    const simulated = {
      undici: clientModule(scheduler, network),
      'node:http': serverModule(scheduler, network),
      'node:worker_threads': threadsModule(scheduler, () => this.programs.observations),
      libsql: databasesModule(scheduler, () => fixture().disk),
      'simulator/hooks': {
        failpoint: (point: string) => fixture().passed(point),
        moved: (...move: Parameters<SimulationEnvironment['moved']>) => fixture().moved(...move),
        filterReport: (...report: Parameters<ReportFilter>) => fixture().filterReport(...report),
      },
    };
    this.programs = loadPrograms<Scenario>(
      bundle,
      createRequireFunction(scheduler, simulated, root),
      createGlobals(scheduler),
    );
  }

  begin(fixture: SimulationEnvironment): void {
    this.scheduler.reset();
    this.fixture = fixture;
  }
}

/** Replaces undici. Implements the subset of `Pool` that libs/client uses, on top of the simulated network. */
type Options = Dispatcher.RequestOptions & { readonly signal?: AbortSignal | undefined };

const failure = (code: string): Error => Object.assign(new Error(`simulated: ${code}`), { code });

function clientModule(scheduler: Scheduler, network: Network): unknown {
  class Pool {
    private readonly waiting: (() => void)[] = [];
    private open = 0;
    private readonly host: string;

    constructor(
      origin: string,
      private readonly options: { readonly connections: number },
    ) {
      this.host = new URL(origin).host;
    }

    async request(options: Options): Promise<unknown> {
      if (this.open >= this.options.connections) await new Promise<void>((resolve) => this.waiting.push(resolve));
      this.open += 1;
      try {
        return createResponse(await this.exchange(options));
      } finally {
        this.open -= 1;
        this.waiting.shift()?.();
      }
    }

    async close(): Promise<void> {}

    async destroy(): Promise<void> {}

    private exchange({ method, path, headers, body, signal, headersTimeout }: Options): Promise<NetworkReply> {
      return new Promise((resolve, reject) => {
        const failRequest = (code: string) => {
          over();
          leave();
          reject(failure(code));
        };
        const abort = () => failRequest('UND_ERR_ABORTED');
        if (signal?.aborted) {
          reject(failure('UND_ERR_ABORTED'));
          return;
        }
        const party = getCurrentParty(scheduler);
        const silence = headersTimeout
          ? scheduler.after(headersTimeout, party, () => failRequest('UND_ERR_HEADERS_TIMEOUT'))
          : undefined;
        const over = () => {
          if (silence) silence.act = undefined;
          signal?.removeEventListener('abort', abort);
        };
        const bytes = Buffer.from((body ?? '') as string);
        const leave = network.send(
          party,
          this.host,
          {
            method,
            path,
            headers: {
              host: this.host,
              ...(headers as Record<string, string>),
              ...(body === undefined ? {} : { 'content-length': String(bytes.length) }),
            },
            body: bytes,
          },
          {
            reply: (reply) => {
              over();
              resolve(reply);
            },
            fail: (code) => {
              over();
              reject(failure(code));
            },
          },
        );
        signal?.addEventListener('abort', abort, { once: true });
      });
    }
  }
  const request = (url: string, options: Partial<Options> = {}): Promise<unknown> => {
    const { origin, pathname, search } = new URL(url);
    return new Pool(origin, { connections: 1 }).request({ method: 'GET', ...options, path: pathname + search });
  };
  return { Pool, EnvHttpProxyAgent: Pool, request };
}

/** Builds an undici-style response, whose body may be truncated. */
function createResponse({ status, headers, body, isCut }: NetworkReply) {
  const whole = (): Buffer => {
    if (isCut) throw failure('UND_ERR_SOCKET');
    return body;
  };
  return {
    statusCode: status,
    headers,
    body: {
      on() {
        return this;
      },
      destroy: () => undefined,
      text: async () => whole().toString(),
      json: async () => JSON.parse(whole().toString()) as unknown,
      dump: async () => void whole(),
      async *[Symbol.asyncIterator]() {
        if (body.length > 0) yield isCut ? body.subarray(0, body.length >> 1) : body;
        if (isCut) throw failure('UND_ERR_SOCKET');
      },
    },
  };
}

/** Modules that are loaded unchanged, because the services do not use them for time, networking or randomness. */
const REAL: ReadonlySet<string> = new Set([
  ...['buffer', 'events', 'fs', 'os', 'path', 'stream', 'stream/promises', 'string_decoder', 'url', 'util'].map(
    (name) => `node:${name}`,
  ),
  '@noble/ciphers/chacha.js',
  '@noble/hashes/hmac.js',
  '@noble/hashes/sha2.js',
  '@noble/hashes/utils.js',
  '@noble/post-quantum/ml-kem.js',
  '@noble/curves/ed25519.js',
  '@streamparser/json',
  'commander',
  'express',
  'kysely',
  'pino',
  'protobufjs',
  'zod',
]);

type Modules = Readonly<Record<string, unknown>>;

/** Creates a stub for a module that is imported but must never be called. */
const createUnusedStub = (name: string): unknown =>
  new Proxy(
    {},
    {
      get: (_target, key) =>
        key === '__esModule'
          ? undefined
          : function unsimulated() {
              throw new Error(`${name}.${String(key)} is not simulated`);
            },
      has: () => true,
    },
  );

/**
 * Creates the `require` function for simulated services. Modules that access the clock, network, disk, threads or
 * randomness are simulated. The modules in `REAL` are loaded unchanged, and any other import throws.
 * @param root the file from which real modules are resolved
 */
function createRequireFunction(scheduler: Scheduler, simulated: Modules, root: string): (name: string) => unknown {
  const real = createRequire(root) as (name: string) => unknown;
  const loadModule = (name: string): unknown => {
    if (Object.hasOwn(table, name)) return table[name];
    if (REAL.has(name)) return real(name);
    throw new Error(`unknown module ${name}; add it to tools/testing/simulator/src/platform/platform.ts`);
  };
  const table: Modules = {
    'node:timers/promises': createTimers(scheduler).promises,
    'node:crypto': createCrypto(scheduler, real('node:crypto') as typeof Crypto),
    'node:diagnostics_channel': { subscribe: () => undefined },
    // Hide native libsodium, so that signatures go through the memoised `verify` below.
    'node:module': { createRequire: () => loadModule },
    // The services use this module only to compare addresses.
    'node:net': real('node:net'),
    'node:zlib': createUnusedStub('node:zlib'),
    'node:child_process': createUnusedStub('node:child_process'),
    // Metrics of the real process do not belong to any simulated service.
    'prom-client': { ...(real('prom-client') as object), collectDefaultMetrics: () => undefined },
    pg: createUnusedStub('pg'),
    ...simulated,
  };
  return loadModule;
}

type Verify = (algorithm: null, message: Uint8Array, key: Crypto.KeyObject, signature: Uint8Array) => boolean;

const CACHE_SIZE = 10_000;

/**
 * Memoises successful signature checks. Every party verifies the same signatures, which would otherwise dominate the
 * cost of a round.
 */
function memoiseVerify(verify: Verify): Verify {
  let known = new WeakMap<Crypto.KeyObject, Set<string>>();
  let count = 0;
  return (algorithm, message, key, signature) => {
    const name = createHash('sha256').update(signature).update(message).digest('base64');
    if (known.get(key)?.has(name)) return true;
    const isValid = verify(algorithm, message, key, signature);
    if (isValid) {
      if (++count % CACHE_SIZE === 0) known = new WeakMap();
      known.set(key, (known.get(key) ?? new Set()).add(name));
    }
    return isValid;
  };
}

type Import = (input: { readonly key: Uint8Array | object }) => Crypto.KeyObject;

/**
 * Memoises key imports, because every party imports the same keys again after each restart. Equal bytes yield the same
 * key object, which {@link memoiseVerify} relies on.
 */
function memoiseImport(create: Import): Import {
  const known = new Map<string, Crypto.KeyObject>();
  return (input) => {
    const { key } = input;
    // The caller is deriving a public key from a private key object.
    if (key === undefined) return create(input);
    const name = key instanceof Uint8Array ? Buffer.from(key).toString('latin1') : JSON.stringify(key);
    const found = known.get(name) ?? create(input);
    if (known.size >= CACHE_SIZE) known.clear();
    known.set(name, found);
    return found;
  };
}

/** Wraps the real node:crypto so that random bytes are derived from the seed. */
function createCrypto(scheduler: Scheduler, crypto: typeof Crypto): unknown {
  const randomBytes = (length: number): Buffer => Buffer.from(getCurrentParty(scheduler).random(length));
  const randomFillSync = <T extends Uint8Array>(into: T): T => {
    into.set(getCurrentParty(scheduler).random(into.length));
    return into;
  };
  const randomUUID = (): string =>
    randomBytes(16)
      .toString('hex')
      .replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12})$/, '$1-$2-4$3-8$4-$5');
  const verify = memoiseVerify(crypto.verify);
  return Object.create(crypto, {
    verify: { value: verify },
    createPrivateKey: { value: memoiseImport(crypto.createPrivateKey as Import) },
    createPublicKey: { value: memoiseImport(crypto.createPublicKey as Import) },
    randomBytes: { value: randomBytes },
    randomFillSync: { value: randomFillSync },
    randomUUID: { value: randomUUID },
  }) as unknown;
}
