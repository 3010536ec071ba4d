/**
 * Calls the published libraries with the wrong types that plain JavaScript allows. The calls come from the API reports,
 * so a new export is covered. A function must check its byte arguments before it uses any other argument.
 */
import { randomBytes } from 'node:crypto';
import { runInNewContext } from 'node:vm';
import * as crypto from '@secagg/crypto';
import { sealingSuiteIds } from '@secagg/crypto/internal/sealing/suites';
import * as noise from '@secagg/dp-noise';
import { encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { type Parameter, readSignatures, type Signature } from './api-signatures';

type Callable = ((...args: unknown[]) => unknown) & (new (...args: unknown[]) => unknown) & { prototype: object };

const signatures = readSignatures();
const getLabel = ({ owner, name }: Signature): string => (owner ? `${owner}.${name}` : name);
const loadExport = (library: string, name: string): Callable | undefined =>
  jest.requireActual<Record<string, Callable>>(`@secagg/${library}`)[name];

const TEXT = 'a secret text of 32 characters!!';
const bytes = (): Uint8Array => new Uint8Array(32).fill(7);
const suites = sealingSuiteIds.map(crypto.sealingSuite);

/** The implementations of interfaces, and of classes whose methods need a constructed instance. */
const INSTANCES: Record<string, readonly object[]> = {
  AtRest: [crypto.atRest(bytes(), randomBytes)],
  Hpke: suites,
  Message: [signedMessage],
  PrivacyBudget: [new noise.PrivacyBudget({ epsilon: 100 })],
  KemOpener: suites.map((suite) => suite.opener(bytes())),
  KemRecipient: suites.map((suite) => suite.recipient(suite.opener(bytes()).publicKey)),
};

/** Returns one function for each implementation of a signature. */
function findCallers({ library, owner, name }: Signature): ((args: unknown[]) => unknown)[] {
  const exported = loadExport(library, owner ?? name) as Callable;
  if (!owner) return [(args) => exported(...args)];
  if (name === 'constructor') return [(args) => new exported(...args)];
  if (!INSTANCES[owner] && !exported) throw new Error(`add an implementation of ${owner} to INSTANCES`);
  const instances = (INSTANCES[owner] ?? [Object.create(exported.prototype)]) as Record<string, Callable>[];
  return instances.map((instance) => (args) => instance[name](...args));
}

/** Returns the error of a call, even if its promise or its generator throws it. */
async function catchError(call: () => unknown): Promise<unknown> {
  try {
    const result = (await call()) as Partial<Generator> | undefined;
    result?.next?.();
    return undefined;
  } catch (error) {
    return error;
  }
}

describe('an argument that must be bytes', () => {
  const acceptsBytes = ({ type }: Parameter): boolean => /^[^{<]*\b(Bytes|Uint8Array)\b/.test(type) && !/=>/.test(type);
  const isList = ({ type, isRest }: Parameter): boolean => type.endsWith('[]') && !isRest;
  const createValid = (parameter: Parameter): unknown => {
    if (acceptsBytes(parameter)) return isList(parameter) ? [bytes()] : bytes();
    return { number: 1, string: 'name' }[parameter.type] ?? (parameter.type.endsWith('[]') ? [] : {});
  };

  function listWrongValues(parameter: Parameter): unknown[] {
    const { type, isOptional } = parameter;
    const values = [
      ...(/\bstring\b/.test(type) ? [] : [TEXT]),
      ...(isOptional || type.includes('undefined') ? [] : [undefined, null]),
      ...(type.includes('Float64Array') ? [] : [new Uint16Array(32)]),
      32,
      [...bytes()],
      new ArrayBuffer(32),
      { length: 32, [Symbol.toStringTag]: 'Uint8Array' },
    ];
    return isList(parameter) ? [...values, ...values.map((value) => [bytes(), value])] : values;
  }

  /** The caller implements an option's callback, and the library supplies its arguments. */
  const isCallback = ({ owner }: Signature): boolean => owner === 'TransportOptions' || owner === 'NodeOwner';

  const cases = signatures.flatMap((signature) =>
    signature.parameters.flatMap((parameter, index) =>
      acceptsBytes(parameter) && !isCallback(signature)
        ? { label: getLabel(signature), signature, parameter, index }
        : [],
    ),
  );

  it('is found in functions and methods', () => {
    const labels = ['signMessage', 'hkdf', 'AtRest.seal', 'CoordinatorClient.contribute'];
    expect(cases.map(({ label }) => label)).toEqual(expect.arrayContaining(labels));
  });

  it.each(cases)('$label rejects other types for $parameter.name', async ({ signature, parameter, index }) => {
    for (const call of findCallers(signature)) {
      for (const value of listWrongValues(parameter)) {
        const args = signature.parameters.map((other, i) => (i === index ? value : createValid(other)));
        const error = String(await catchError(() => call(args)));
        expect(error).toMatch(new RegExp(`^(Secagg|DpNoise)Error: invalid ${parameter.name}(\\[\\d\\])?: expected`));
        expect(error).not.toContain('secret text');
      }
    }
  });

  const text = TEXT as unknown as Uint8Array;
  const randomText = (length: number) => 'x'.repeat(length) as unknown as Uint8Array;
  const [hpke] = suites;
  const recipient = hpke.recipient(hpke.opener(bytes()).publicKey);
  it.each<[string, () => unknown]>([
    ['plaintext', () => hpke.sealEach(bytes(), [{ recipient, associatedData: bytes(), plaintext: text }], randomBytes)],
    ['label or message type', () => crypto.signMessage(bytes(), { fleet: 'f' } as never, bytes())],
    ['result of random', () => crypto.atRest(bytes(), randomText).seal(bytes(), 'context')],
    ['result of random', () => hpke.generateKeyPair(randomText)],
    ['result of random', () => noise.addNoise(new Float64Array(1), { numerator: 9, denominator: 1 }, randomText)],
  ])('is also checked inside another argument: %s', (name, call) => {
    expect(call).toThrow(`invalid ${name}: expected`);
  });

  it.each([
    ['a Buffer', (source: Uint8Array): Uint8Array => Buffer.from(source)],
    ['from another realm', (source: Uint8Array) => runInNewContext('new Uint8Array(source)', { source }) as Uint8Array],
  ])('may be %s', (_, convert) => {
    const computeAll = (data: Uint8Array): Uint8Array[] => [
      crypto.signMessage(data, { type: 't', fleet: 'f' }, data),
      crypto.hkdf(data, data, data, 16),
      crypto.merkleTree([data]).root,
      crypto.atRest(data, (length) => data.slice(0, length)).seal(data, 'context'),
      hpke.opener(data).publicKey,
      encodeCanonical(data),
      signedMessage.encode({ body: data, signature: convert(new Uint8Array(64)) }),
    ];
    expect(computeAll(convert(bytes()))).toEqual(computeAll(bytes()));
  });
});

describe('a number in @secagg/dp-noise', () => {
  const variance = { numerator: 100, denominator: 1 };

  /** The arguments of a valid call. The test replaces their numbers one at a time. */
  const CALLS: Record<string, unknown[]> = {
    addNoise: [[1, 2], variance, randomBytes],
    clipToL2Ball: [[1, 2], 10],
    epsilonToRho: [1, 1e-6],
    planNoise: [{ units: 2 ** 30, sensitivity: 1, honestQuorum: 3, dimension: 2 }],
    rhoToBudgetUnits: [0.5],
    rhoToEpsilon: [0.5, 1e-6],
    sampleDiscreteGaussian: [variance, new Int32Array(1), randomBytes],
    'PrivacyBudget.constructor': [{ epsilon: 1, delta: 1e-6, windowDays: 7 }],
    'PrivacyBudget.count': [5, { epsilon: 0.1, sensitivity: 2 }],
    'PrivacyBudget.histogram': [[5, 6], { rho: 0.01 }],
    'PrivacyBudget.mean': [[0.5, 6], { lower: 0, upper: 9, epsilon: 0.1 }],
    'PrivacyBudget.sum': [[0.5, 6], { lower: 0, upper: 9, epsilon: 0.1 }],
    'PrivacyBudget.spend': [{ epsilon: 0.1 }],
  };
  /** These accept only text or stored JSON, which the spec of `fromJSON` damages. */
  const WITHOUT_NUMBERS = /^(DpNoiseError\.constructor|PrivacyBudget\.fromJSON)$/;
  const OPTIONAL = /\.windowDays$|^PrivacyBudget\..*\.(delta|sensitivity)$/;

  /** Returns copies of a value in which one number is wrong. Typed arrays are left unchanged. */
  function corrupt(value: unknown, path: string): { path: string; value: unknown }[] {
    if (typeof value === 'number')
      return [String(value), NaN, null, ...(OPTIONAL.test(path) ? [] : [undefined])].map((wrong) => ({
        path: `${path} = ${typeof wrong} ${wrong}`,
        value: wrong,
      }));
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return [];
    return Object.entries(value).flatMap(([field, inner]) =>
      corrupt(inner, `${path}.${field}`).map((wrong) => ({
        path: wrong.path,
        value: Object.assign(Array.isArray(value) ? [] : {}, value, { [field]: wrong.value }),
      })),
    );
  }

  const cases = signatures
    .filter(({ library, parameters }) => library === 'dp-noise' && parameters.length > 0)
    .map((signature) => ({ label: getLabel(signature), signature }))
    .filter(({ label }) => !WITHOUT_NUMBERS.test(label));

  it.each(cases)('$label rejects text, NaN and missing values', async ({ label, signature }) => {
    const [call] = findCallers(signature);
    // If this fails, add a valid call of the new export to CALLS.
    expect(Object.keys(CALLS)).toContain(label);
    call(CALLS[label]);
    const accepted: string[] = [];
    for (const { path, value } of corrupt(CALLS[label], label))
      if (!((await catchError(() => call(value as unknown[]))) instanceof noise.DpNoiseError)) accepted.push(path);
    expect(accepted).toEqual([]);
  });

  it.each([5, '12', new Uint8Array(2)])('addNoise rejects the vector %p', (vector) => {
    expect(() => noise.addNoise(vector as never, variance, randomBytes)).toThrow('invalid vector: expected');
  });
});
