/** Calls the documented API of the core libraries with the mistakes that plain JavaScript allows. */
import { randomBytes } from 'node:crypto';
import * as client from '@secagg/client';
import * as crypto from '@secagg/crypto';
import * as noise from '@secagg/dp-noise';
import { createMetrics } from '@secagg/metrics';
import * as protocol from '@secagg/protocol';
import * as schema from '@secagg/schema';
import { claimUnreachableUrl } from '@secagg/test-support/ports';
import { readSignatures, type Signature } from './api-signatures';

type Callable = ((...args: unknown[]) => unknown) & (new (...args: unknown[]) => Record<string, Callable>);

const CORE = ['schema', 'crypto', 'dp-noise', 'metrics', 'protocol', 'client'];
const getLabel = ({ owner, name }: Signature): string => (owner ? `${owner}.${name}` : name);
const load = (library: string, name: string): Callable | undefined =>
  jest.requireActual<Record<string, Callable>>(`@secagg/${library}`)[name];

const bytes = new Uint8Array(32).fill(7);
const hpke = crypto.sealingSuite('hpke-xwing-sha256-aes256gcm');
const opener = hpke.opener(bytes);
const recipient = hpke.recipient(opener.publicKey);
const sealed = hpke.seal(recipient, bytes, bytes, bytes, randomBytes);
const domain = { type: 't', fleet: 'f' };
const observation = { model: 'm', task: 't', success: true, latency_s: 1 };
const header = { aggregation_round: 1, cluster_hash: 'ab'.repeat(32), timestamp: '2026-01-01T00:00:00Z' };
const signal = schema.signalFromObservations([observation], header);
const variance = { numerator: 9, denominator: 1 };
const bounded = { lower: 0, upper: 1, epsilon: 0.1 };
const connection = { url: '', attempts: 1 };

const catalogue = ['m:t'];
const createKeys = (options: object = {}) => protocol.createSecureAggregationKeys(3, { catalogue, ...options });
const keys = createKeys();
const link = { send: () => Promise.reject(new Error('offline')), save: () => undefined, retryMs: 1 };
const vectorFleet = { routers: 3, length: 1, l2Bound: 1, epsilon: 1 };
const aborted = { abortSignal: AbortSignal.abort() };

/** The arguments of a plausible call, if their types do not suffice to create them. */
const ARGUMENTS: Record<string, unknown[]> = {
  addNoise: [new Float64Array(1), variance, randomBytes],
  aggregateRewardSignals: [[signal]],
  atRest: [bytes, randomBytes],
  clipToL2Ball: [new Float64Array(1), 1],
  createMetrics: [{ app: 'coordinator', registry: undefined }],
  createSecureAggregationKeys: [
    3,
    { catalogue, privacy: {}, committee: undefined, clock: Date.now, random: randomBytes },
  ],
  parseCoordinatorKeys: [JSON.stringify(keys.coordinator), { clock: Date.now }],
  parseRouterKeys: [JSON.stringify(keys.routers[0]), { clock: Date.now, random: randomBytes }],
  parseSignal: [signal, {}],
  planNoise: [{ units: 2 ** 30, sensitivity: 1, honestQuorum: 1, dimension: 1 }],
  sampleDiscreteGaussian: [variance, new Int32Array(1), randomBytes],
  signalFromObservations: [[observation], header],
  signMessage: [bytes, domain, bytes],
  sumClippedExamples: [[[1]], { length: 1, l2Bound: 1 }],
  verifyMessage: [bytes, domain, bytes, bytes],
  'CoordinatorClient.constructor': [connection],
  'Hpke.open': [opener, sealed.encapsulation, bytes, bytes, sealed.ciphertext],
  'Hpke.seal': [recipient, bytes, bytes, bytes, randomBytes],
  'Hpke.sealEach': [bytes, [{ recipient, associatedData: bytes, plaintext: bytes }], randomBytes],
  'LocalPriors.constructor': [{ priors: () => undefined }],
  'LocalPriors.follow': [AbortSignal.abort()],
  'LocalVectorFleet.constructor': [vectorFleet],
  'ParentClient.constructor': [connection],
  'PrivacyBudget.constructor': [{ epsilon: 100 }, { clock: Date.now, random: randomBytes }],
  'PrivacyBudget.count': [1, { epsilon: 0.1 }],
  'PrivacyBudget.fromJSON': [JSON.stringify(new noise.PrivacyBudget({ epsilon: 1 })), {}],
  'PrivacyBudget.histogram': [[1], { epsilon: 0.1 }],
  'PrivacyBudget.mean': [[1], bounded],
  'PrivacyBudget.sum': [[1], bounded],
  'RouterNodeClient.aggregateVector': [[1], { signal: undefined }],
  'RouterNodeClient.constructor': [connection],
  'RouterNodeClient.postObservations': [[observation], { signal: undefined }],
  'RouterNodeClient.submitVector': [[1], {}],
  'SecureRewardAggregatorCoordinator.constructor': [keys, { save: link.save, metrics: undefined }],
  'SecureRewardAggregatorNode.constructor': [
    keys.routers[0],
    link,
    { previousKeys: undefined, signalMeasures: undefined },
  ],
  'SecureRewardAggregatorNode.participate': [{ reward_signals: {} }, aborted],
  'SecureRewardAggregatorNode.serveCommittee': [aborted],
  'SignalAccumulator.constructor': [{ clock: Date.now, latencyBoundSeconds: 1 }],
};

const INTERFACES: Record<string, object> = {
  AtRest: crypto.atRest(bytes, randomBytes),
  Hpke: hpke,
  MerkleTree: crypto.merkleTree([bytes]),
};

/** The other interfaces describe callbacks and data, and the error classes are not called by applications. */
const signatures = readSignatures().filter(({ library, owner }) => {
  if (!CORE.includes(library)) return false;
  return !owner || owner in INTERFACES || (load(library, owner) !== undefined && !owner.endsWith('Error'));
});

function createArguments(signature: Signature): unknown[] {
  const values: Record<string, unknown> = { number: 1, string: 'name', Uint8Array: bytes, RandomBytes: randomBytes };
  return (
    ARGUMENTS[getLabel(signature)] ??
    signature.parameters.map(({ type }) => values[type] ?? (type.endsWith('[]') ? [] : {}))
  );
}

function call({ library, owner, name }: Signature, args: unknown[]): unknown {
  const exported = load(library, owner ?? name) as Callable;
  if (!owner) return exported(...args);
  if (name === 'constructor') return new exported(...args);
  if (name === 'fromJSON') return noise.PrivacyBudget.fromJSON(args[0], args[1] as never);
  const instance = (INTERFACES[owner] ?? new exported(...ARGUMENTS[`${owner}.constructor`])) as Record<
    string,
    Callable
  >;
  return instance[name](...args);
}

const warn = jest.spyOn(process, 'emitWarning').mockImplementation();
beforeAll(async () => void (connection.url = await claimUnreachableUrl()));
beforeEach(() => warn.mockClear());
afterAll(() => warn.mockRestore());

/** The overloads of a function count once. */
const cases = [...new Map(signatures.map((signature) => [getLabel(signature), signature]))].map(
  ([label, signature]) => ({ label, signature }),
);

describe('with an unknown option', () => {
  /** These objects reject every unknown key. */
  const STRICT =
    /^PrivacyBudget\.(constructor\.0|(count|histogram|mean|spend|sum)\.\d)$|AggregatorNode\.constructor\.2$|^createSecureAggregationKeys\./;
  const objects = cases.flatMap(({ label, signature }) =>
    signature.parameters.flatMap(({ name, type }, index) =>
      /^(options|page|query|of|shape|limit|cost)$/.test(name) || /Options|NoiseRequest|Connection/.test(type)
        ? { label, signature, index }
        : [],
    ),
  );
  /** These methods need a signed message before they use their options. */
  const NEEDS_MESSAGE = /^CoordinatorClient\.(enrol|proveProgress|remind|send(?!Evidence)\w+)$/;

  it.each(objects.filter(({ label }) => !NEEDS_MESSAGE.test(label)))(
    '$label reports it in argument $index',
    async ({ label, signature, index }) => {
      const key = `label ${label} ${index}`;
      const args = createArguments(signature).map((value, i) =>
        i === index ? { ...(value as object), [key]: 1 } : value,
      );
      const error = await catchError(() => call(signature, args));
      if (STRICT.test(`${label}.${index}`)) expect(error).toMatchObject({ code: 'invalid' });
      else expect(warn.mock.calls).toEqual([[expect.stringContaining(key), { code: 'secagg_unknown_option' }]]);
    },
  );

  const node = () => new client.RouterNodeClient(connection);
  it.each<[string, (options: never) => unknown, object]>([
    ['latencyBoundSeconds', (options) => new schema.SignalAccumulator(options), { latency_bound_seconds: 5 }],
    ['costBoundUsdPerToken', (options) => new schema.SignalAccumulator(options), { costBound: 1e-5 }],
    ['clock', (options) => new noise.PrivacyBudget({ epsilon: 1 }, options), { Clock: Date.now }],
    ['random', (options) => new noise.PrivacyBudget({ epsilon: 1 }, options), { radnom: randomBytes }],
    ['delta in the first argument', (options) => new noise.PrivacyBudget({ epsilon: 1 }, options), { delta: 1e-9 }],
    ['windowDays', (options) => new noise.PrivacyBudget({ epsilon: 1 }, options), { window_day: 7 }],
    ['honestQuorum', noise.planNoise, { units: 9, sensitivity: 1, honest_quorum: 1, dimension: 1 }],
    ['l2Bound', (options) => client.sumClippedExamples([], options), { length: 1, l2_bound: 1 }],
    ['privacy.epsilon', createKeys, { epsilon: 0.1 }],
    ['privacy.deltaInverse', createKeys, { privacy: { epsilon: 0.5, delta: 1e-9 } }],
    ['privacy.deltaInverse', createKeys, { owners: 'one', delta: 1e-9 }],
    ['privacy.decay', createKeys, { decay: 0.1 }],
    ['privacy.decay', createKeys, { privacy: { decai: 0.1 } }],
    ['privacy.epsilon', createKeys, { epsilom: 0.1 }],
    ['owners', createKeys, { owner: 'several' }],
    ['unit', createKeys, { privacy: { unit: 'request' } }],
    ['minParticipants', createKeys, { min_participants: 3 }],
    ['committee.threshold', createKeys, { committee: { size: 3, treshold: 2 } }],
    ['latencyBoundSeconds', createKeys, { latencyBound: 5 }],
    ['save', (options) => new protocol.SecureRewardAggregatorCoordinator(keys, options), { safe: link.save }],
    [
      'minParticipants',
      (options) => new protocol.SecureRewardAggregatorCoordinator(keys).runRound(options),
      { minparticipants: 3 },
    ],
    [
      'signalMeasures',
      (options) => new protocol.SecureRewardAggregatorNode(keys.routers[0], link, options),
      { signal_measures: [] },
    ],
    [
      'options.previousKeys',
      (options) => new protocol.SecureRewardAggregatorNode(keys.routers[0], options),
      { ...link, previousKeys: keys.routers[1] },
    ],
    ['rounds', (options) => new protocol.LocalVectorFleet(options), { ...vectorFleet, round: 2 }],
    ['idempotencyKey', (options) => node().submitSignal(signal, options), { idempotency_key: 'k' }],
    ['atomic', (options) => node().postObservations([], options), { Atomic: true }],
    ['exampleBound', (options) => node().aggregateVector([1], options), { example_bound: 1 }],
    ['kind', (options) => node().priors(options), { kinds: 'published' }],
  ])('a misspelt %s is rejected', async (name, run, options) => {
    const message = expect.stringContaining(`use ${name}`);
    expect(await catchError(() => run(options as never))).toMatchObject({ code: 'invalid', message });
  });

  it.each([{ delta: 1e-9 }, { Delta: 1e-9 }, { deltaInverse: 1e9 }, { delta_inverse: 1e9 }])(
    'LocalVectorFleet rejects the smaller delta in %j',
    (option) => {
      expect(() => new protocol.LocalVectorFleet({ ...vectorFleet, ...option })).toThrow('delta of 1e-6');
    },
  );

  it.each([{ delta: null }, { delta: 1e-6 }])('LocalVectorFleet accepts %j', (option) => {
    expect(() => new protocol.LocalVectorFleet({ ...vectorFleet, ...option })).not.toThrow();
  });

  it.each(['host', 'site', 'delay'])('the harmless key %s causes only a warning', (key) => {
    new schema.SignalAccumulator({ [key]: 'value' });
    expect(warn.mock.calls).toEqual([[expect.stringContaining(key), { code: 'secagg_unknown_option' }]]);
  });

  it('a parser still works as the callback of map', () => {
    const stored = JSON.stringify(new noise.PrivacyBudget({ epsilon: 1 }));
    expect([signal, signal].map(schema.parseSignal as never)).toEqual([signal, signal]);
    expect([stored, stored].map(noise.PrivacyBudget.fromJSON as never)).toHaveLength(2);
    expect(warn).not.toHaveBeenCalled();
  });
});

describe('with options that earlier releases accepted', () => {
  it('PrivacyBudget treats false as no options', () => {
    expect(new noise.PrivacyBudget({ epsilon: 1 }, false as never).remaining().epsilon).toBe(1);
  });

  it.each(['fleet', 'signal'])('CoordinatorClient.%s obeys an inherited abort signal', async (method) => {
    const coordinator = new client.CoordinatorClient(connection);
    const controller = new AbortController();
    controller.abort('cancelled');
    const reply = method === 'fleet' ? coordinator.fleet(controller) : coordinator.signal('name', controller);
    await expect(reply).rejects.toBe('cancelled');
  });
});

async function catchError(run: () => unknown): Promise<unknown> {
  try {
    await run();
    return undefined;
  } catch (error) {
    return error;
  }
}

describe('with an argument of the wrong type', () => {
  const WRONG = [undefined, null, 'text', 5, {}, [], [null], [{}]];

  /** Replaces each argument, and each field of a plain object, with each wrong value. */
  function* corrupt(args: unknown[]): Generator<[string, unknown[]]> {
    for (const [index, argument] of args.entries()) {
      const replace = (value: unknown) => args.map((other, i) => (i === index ? value : other));
      const isPlain =
        argument?.constructor === Object && ![opener, recipient, keys, keys.routers[0]].includes(argument as never);
      for (const wrong of WRONG) {
        const text = JSON.stringify(wrong);
        yield [`${index} = ${text}`, replace(wrong)];
        for (const field of isPlain ? Object.keys(argument) : [])
          if (!['attempts', 'retryMs'].includes(field))
            yield [`${index}.${field} = ${text}`, replace({ ...(argument as object), [field]: wrong })];
      }
    }
  }

  async function listTypeErrors(run: (args: unknown[]) => unknown, valid: unknown[]): Promise<string[]> {
    const found: string[] = [];
    for (const [change, args] of corrupt(valid)) {
      const error = (await catchError(() => run(args))) as Error | undefined;
      if (error?.name === 'TypeError') found.push(`${change}: ${error.message}`);
    }
    return found;
  }

  it.each(cases)('$label throws no TypeError', async ({ signature }) => {
    expect(await listTypeErrors((args) => call(signature, args), createArguments(signature))).toEqual([]);
  });

  it.each(['coordinator', 'router-node'])('the event functions of a %s throw no TypeError', async (app) => {
    const functions = Object.values(createMetrics({ app: app as 'coordinator', processMetrics: false }));
    for (const record of functions.filter((value) => typeof value === 'function') as Callable[])
      expect(await listTypeErrors((args) => record(...args), ['name', 1, 1, 1])).toEqual([]);
  });

  it('a BigInt in a report is rejected', async () => {
    const report = new client.RouterNodeClient(connection).postObservations([
      { ...observation, latency_s: 1n as never },
    ]);
    await expect(report).rejects.toMatchObject({ code: 'invalid' });
  });
});
