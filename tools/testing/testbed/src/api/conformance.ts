/** Checks that a running service conforms to its own OpenAPI document. */
import { decodeCanonical, encodeCanonical } from '@secagg/schema';
import Ajv from 'ajv/dist/2020';
import fc from 'fast-check';
import { Pool } from 'undici';
import { listRoutes, type OpenApiDocument } from '../operations';

interface Document extends OpenApiDocument<Operation> {
  readonly components: { readonly schemas: Schemas };
}

export interface Subject {
  readonly origin: string;
  readonly authorization: string;
  /** Parameter values that refer to existing resources, by parameter name. */
  readonly known: Readonly<Record<string, readonly string[]>>;
}

interface Answer {
  readonly status: number;
  /** The media type, without parameters such as the charset. */
  readonly type: string;
  readonly body: Buffer;
}

/** Number of generated calls per operation. */
const CALLS = Number(process.env.TEST_CALLS ?? 25);
/** The seed is fixed so that every run makes the same calls. Set `TEST_SEED` to vary them. */
const SEED = Number(process.env.TEST_SEED ?? 1);
const ROOT = 'openapi';

export class Conformance {
  private constructor(
    private readonly subject: Subject,
    private readonly pool: Pool,
    private readonly document: Document,
    private readonly ajv: Ajv,
  ) {}

  static async of(subject: Subject): Promise<Conformance> {
    const pool = new Pool(subject.origin, { connections: 1 });
    const { authorization } = subject;
    const { body } = await pool.request({ method: 'GET', path: '/openapi.json', headers: { authorization } });
    // Make the references absolute, so that each schema in the document can be compiled on its own.
    const document = JSON.parse((await body.text()).replaceAll('"#/components', `"${ROOT}#/components`)) as Document;
    const ajv = new Ajv({ strict: false, validateFormats: false, logger: false });
    ajv.addSchema(document, ROOT);
    return new Conformance(subject, pool, document, ajv);
  }

  close(): Promise<void> {
    return this.pool.destroy();
  }

  /**
   * Calls every operation that uses one of the given HTTP methods.
   * @returns the response statuses seen for each operation
   * @throws Error if responses violate the document, with a minimal failing call for each affected operation
   */
  async check(methods: readonly string[]): Promise<Map<string, Set<number>>> {
    const statuses = new Map<string, Set<number>>();
    const violations: string[] = [];
    for (const { path, method, ...operation } of listRoutes(this.document)) {
      if (!methods.includes(method.toLowerCase())) continue;
      const seen = new Set<number>();
      statuses.set(operation.operationId, seen);
      const calls = generateCalls(operation, this.document.components.schemas, this.subject.known);
      const isAsDescribed = fc.asyncProperty(calls, async (call) => {
        const answer = await this.send(method, path, call);
        seen.add(answer.status);
        const violation = this.checkResponse(operation, call, answer);
        if (violation !== undefined) throw new Error(`${violation}: ${answer.body.toString('utf8').slice(0, 300)}`);
      });
      const { failed, counterexample, errorInstance } = await fc.check(isAsDescribed, { numRuns: CALLS, seed: SEED });
      if (failed)
        violations.push(
          `${operation.operationId} ${(errorInstance as Error).message}\n  ${fc.stringify(counterexample)}`,
        );
    }
    if (violations.length > 0) throw new Error(violations.join('\n'));
    return statuses;
  }

  private async send(method: string, path: string, { parameters, unknown, headers, sent }: Call): Promise<Answer> {
    const query = new URLSearchParams();
    for (const [name, value] of Object.entries(parameters))
      if (value !== undefined && !path.includes(`{${name}}`)) query.set(name, value);
    if (unknown !== undefined) query.set('nonsense', unknown);
    const filled = path.replace(/\{(\w+)\}/g, (_, name: string) => encodeURIComponent(parameters[name] as string));
    const answer = await this.pool.request({
      method,
      path: query.size > 0 ? `${filled}?${query.toString()}` : filled,
      headers: { authorization: this.subject.authorization, 'content-type': sent?.type, ...headers },
      body: sent?.body,
    });
    const type = String(answer.headers['content-type'] ?? '').split(';')[0];
    const status = answer.statusCode;
    // An event stream never finishes, so do not read the body.
    if (type === 'text/event-stream') {
      answer.body.on('error', () => undefined).destroy();
      return { status, type, body: Buffer.alloc(0) };
    }
    return { status, type, body: Buffer.from(await answer.body.arrayBuffer()) };
  }

  /** Describes how a response violates the document, or returns undefined if it conforms. */
  private checkResponse(operation: Operation, call: Call, { status, type, body }: Answer): string | undefined {
    const { responses } = operation;
    if (status === 500) return 'responded with status 500';
    if (status < 400 && !Object.hasOwn(responses, status)) return `responded with the undocumented status ${status}`;
    const described = (responses[status] ?? responses.default).content;
    const violation = this.checkBody(described, type, body);
    if (violation !== undefined) return `responded with status ${status} and ${violation}`;
    const invalid = this.findInvalidParameter(operation, call);
    if (invalid !== undefined && status < 400) return `accepted ${invalid}, which its schema does not allow`;
    if (invalid === undefined && call.sent === undefined && status === 422)
      return 'rejected a request that its schema allows';
    return undefined;
  }

  private checkBody(described: Contents | undefined, type: string, body: Buffer): string | undefined {
    if (described === undefined) return body.length === 0 ? undefined : 'an undocumented body';
    if (!Object.hasOwn(described, type)) return `a body of the undocumented type '${type}'`;
    const { schema } = described[type];
    if (schema === undefined || type === 'text/event-stream') return undefined;
    const value: unknown = type === 'application/cbor' ? withTexts(decodeCanonical(body)) : parseBody(type, body);
    if (this.ajv.validate(schema, value)) return undefined;
    return `a body that does not match the schema: ${this.ajv.errorsText()}`;
  }

  /** Returns the first parameter that violates its schema, if any. */
  private findInvalidParameter({ parameters }: Operation, call: Call): string | undefined {
    if (call.unknown !== undefined) return 'an unknown parameter';
    return parameters.find(({ name, schema }) => {
      const text = call.parameters[name];
      return text !== undefined && !readings(text).some((value) => this.ajv.validate(schema, value));
    })?.name;
  }
}

const parseBody = (type: string, body: Buffer): unknown =>
  type.endsWith('json') ? (JSON.parse(body.toString('utf8')) as unknown) : body.toString('utf8');

/** Returns the possible typed interpretations of a parameter string. */
const readings = (text: string): unknown[] => [
  text,
  ...(/^\d+$/.test(text) ? [Number(text)] : []),
  ...(['true', 'false'].includes(text) ? [text === 'true'] : []),
];

/** Replaces byte strings with empty strings, because the JSON schemas describe binary data as text. */
function withTexts(value: unknown): unknown {
  if (value instanceof Uint8Array) return '';
  if (Array.isArray(value)) return value.map(withTexts);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, withTexts(item)]));
}

interface Media {
  readonly schema?: Schema & { readonly allOf?: readonly [Schema, { readonly properties: { readonly body: Sealed } }] };
}
interface Sealed {
  readonly contentSchema: Schema;
}
type Contents = Readonly<Record<string, Media>>;

interface Operation {
  readonly operationId: string;
  readonly parameters: readonly {
    readonly name: string;
    readonly required: boolean;
    readonly schema: Schema;
  }[];
  readonly requestBody?: { readonly content: Contents };
  readonly responses: Readonly<Record<string, { readonly content?: Contents }>>;
}

interface Call {
  /** Parameter values by name. Undefined values are omitted. */
  readonly parameters: Readonly<Record<string, string | undefined>>;
  /** If set, this value is sent as an undocumented query parameter. */
  readonly unknown?: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly sent?: Sent;
}

const HOSTILE = [
  '-1',
  '1e3',
  '9007199254740993',
  'null',
  '__proto__',
  'constructor',
  '..',
  '%',
  '\u0000',
  'é',
  'x'.repeat(300),
];
const hostile = fc.oneof(fc.constantFrom(...HOSTILE), fc.string({ minLength: 1, maxLength: 20 }));

/** Headers that clients, proxies or attackers might send. */
const headers = fc.record(
  {
    accept: fc.constantFrom('application/json', 'text/html', '*/*', 'nonsense'),
    'accept-encoding': fc.constantFrom('gzip', 'br;q=0', ''),
    'if-none-match': fc.constantFrom('*', '"x"', 'x'),
    'idempotency-key': fc.stringMatching(/^[a-z]{0,300}$/),
    range: fc.constantFrom('bytes=0-1', 'bytes=9-1'),
    'x-forwarded-for': fc.constantFrom('10.1.2.3', 'unknown, ::1', ','),
  },
  { requiredKeys: [] },
);

/** The long-poll parameter. It is always set to 0 so that calls never block. */
const WAIT = 'wait_ms';

/** Generates valid and invalid calls for an operation. */
function generateCalls(
  { parameters, requestBody }: Operation,
  schemas: Schemas,
  known: Subject['known'],
): fc.Arbitrary<Call> {
  const values = parameters.map(({ name, schema, required }) => {
    const allowed = generateValues(schema, schemas).map(String);
    const led = Object.hasOwn(known, name) ? fc.constantFrom(...known[name]) : allowed;
    if (name === WAIT) return [name, fc.constant('0')] as const;
    const value = fc.oneof(
      { weight: 6, arbitrary: led },
      { weight: 2, arbitrary: allowed.filter((text) => text !== '') },
      { weight: 1, arbitrary: hostile },
    );
    return [name, required ? value : fc.option(value, { nil: undefined })] as const;
  });
  return fc.record({
    parameters: fc.record(Object.fromEntries(values)),
    unknown: fc.oneof({ weight: 15, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary: fc.constant('x') }),
    headers,
    sent: requestBody ? generateBodies(requestBody.content, schemas) : fc.constant(undefined),
  });
}

interface Sent {
  readonly type: string;
  readonly body: Uint8Array;
}

function generateBodies(contents: Contents, schemas: Schemas): fc.Arbitrary<Sent> {
  const allowed = fc.oneof(
    ...Object.entries(contents).map(([type, media]) =>
      generateEncoded(type, media, schemas).map((body) => ({ type, body })),
    ),
  );
  return fc.oneof(
    { weight: 6, arbitrary: allowed },
    {
      weight: 1,
      arbitrary: fc.tuple(allowed, fc.nat(60)).map(([{ type, body }, end]) => ({ type, body: body.slice(0, end) })),
    },
    { weight: 1, arbitrary: fc.record({ type: fc.constantFrom(...Object.keys(contents)), body: fc.json().map(utf8) }) },
    { weight: 1, arbitrary: allowed.map(({ body }) => ({ type: 'text/plain', body })) },
  );
}

const utf8 = (text: string): Uint8Array => Buffer.from(text);

function generateEncoded(type: string, { schema }: Media, schemas: Schemas): fc.Arbitrary<Uint8Array> {
  if (schema === undefined) return fc.uint8Array({ maxLength: 60 });
  if (type === 'application/json') return generateValues(schema, schemas).map((value) => utf8(JSON.stringify(value)));
  if (type === 'application/x-ndjson')
    return fc
      .array(generateValues(schema, schemas), { maxLength: 3 })
      .map((rows) => utf8(rows.map((row) => `${JSON.stringify(row)}\n`).join('')));
  // Build a signed envelope with a well-formed body and an invalid signature.
  if (schema.allOf) {
    const [envelope, { properties }] = schema.allOf;
    return fc
      .tuple(generateValues(envelope, schemas), generateValues(properties.body.contentSchema, schemas))
      .map(([outer, inner]) => encodeCanonical({ ...(outer as object), body: encodeCanonical(inner) }));
  }
  return generateValues(schema, schemas).map(encodeCanonical);
}

/** The subset of JSON Schema from which fast-check arbitraries are generated. */
interface Schema {
  readonly $ref?: string;
  readonly type?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly prefixItems?: readonly Schema[];
  readonly format?: string;
  readonly pattern?: string;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly minItems?: number;
  readonly maxItems?: number;
}
type Schemas = Readonly<Record<string, Schema>>;

/** Large enough to distinguish a single element from several. */
const MAX_ELEMENTS = 3;
const MAX_CHARACTERS = 40;

/** @param schemas the named schemas that `$ref` can refer to */
function generateValues(schema: Schema, schemas: Schemas): fc.Arbitrary<unknown> {
  const inner = (child: Schema) => generateValues(child, schemas);
  const { $ref, anyOf = schema.oneOf } = schema;
  if ($ref !== undefined) return inner(schemas[$ref.slice($ref.lastIndexOf('/') + 1)]);
  if (schema.const !== undefined) return fc.constant(schema.const);
  if (schema.enum) return fc.constantFrom(...schema.enum);
  if (anyOf) return fc.oneof(...anyOf.map(inner));
  switch (schema.type) {
    case 'object':
      return objects(schema, inner);
    case 'array':
      if (schema.prefixItems) return fc.tuple(...schema.prefixItems.map(inner));
      return fc.array(inner(schema.items ?? {}), {
        minLength: schema.minItems ?? 0,
        maxLength: Math.max(schema.minItems ?? 0, Math.min(schema.maxItems ?? MAX_ELEMENTS, MAX_ELEMENTS)),
      });
    case 'string':
      return strings(schema);
    case 'integer':
      return fc.integer({
        min: Math.max(schema.minimum ?? 0, Number.MIN_SAFE_INTEGER),
        max: Math.min(schema.maximum ?? Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER),
      });
    case 'number':
      return fc.double({ min: schema.minimum ?? -1e9, max: schema.maximum ?? 1e9, noNaN: true });
    case 'boolean':
      return fc.boolean();
    case 'null':
      return fc.constant(null);
    default:
      return fc.jsonValue({ maxDepth: 1 });
  }
}

function objects(schema: Schema, inner: (schema: Schema) => fc.Arbitrary<unknown>): fc.Arbitrary<unknown> {
  const { properties = {}, required = [], additionalProperties: others } = schema;
  const fields = fc.record(
    Object.fromEntries(Object.entries(properties).map(([name, property]) => [name, inner(property)])),
    {
      requiredKeys: [...required],
    },
  );
  if (typeof others !== 'object') return fields;
  const more = fc.dictionary(fc.string({ minLength: 1, maxLength: 8 }), inner(others), { maxKeys: MAX_ELEMENTS });
  return fc.tuple(more, fields).map(([extra, named]) => ({ ...extra, ...named }));
}

function strings({ pattern, format, minLength = 0, maxLength = MAX_CHARACTERS }: Schema): fc.Arbitrary<unknown> {
  if (format === 'binary') return fc.uint8Array({ maxLength: MAX_CHARACTERS });
  if (format === 'date-time')
    return fc
      .date({ min: new Date(0), max: new Date('2100-01-01'), noInvalidDate: true })
      .map((at) => at.toISOString());
  const isLong = (text: string) => text.length >= minLength && text.length <= maxLength;
  if (pattern !== undefined) return fc.stringMatching(new RegExp(pattern)).filter(isLong);
  return fc.string({ minLength, maxLength: Math.max(minLength, Math.min(maxLength, MAX_CHARACTERS)) });
}
