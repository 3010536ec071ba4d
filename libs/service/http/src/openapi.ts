/** Generates an OpenAPI 3.1 document from a list of operations and their schemas. */
import { type ProblemCode } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { problems } from '@secagg/schema/internal/problems';
import * as z from 'zod';
import { type Content, type Described, json, protobuf, describeReply } from './content';
import { allowNulls, type Side, toJsonSchema } from './json-schema';
import { type Audience, defineOperation, jsonReply, type Operation, type Parameters } from './operation';
import { PROBLEM_TYPE } from './problem';

type Json = Record<string, unknown>;

interface OpenApiDocument {
  readonly openapi: string;
  readonly info: { readonly title: string; readonly version: string; readonly description: string };
  /** The operations by path, and then by method. */
  readonly paths: Readonly<Record<string, Json>>;
  readonly components: {
    readonly schemas: Readonly<Record<string, Json>>;
    readonly securitySchemes: { readonly login: SecurityScheme };
  };
}

interface SecurityScheme {
  readonly type: string;
  readonly scheme: string;
  readonly description: string;
}

/**
 * Defines `GET /openapi.json`.
 * @param operations All other operations of the service.
 */
export function getOpenApi(title: string, operations: readonly Operation[], audience?: Audience): Operation {
  const operation: Operation = defineOperation({
    id: 'get-openapi',
    path: '/openapi.json',
    summary: 'Get this OpenAPI document',
    audience,
    // `secagg doctor` identifies a service by this document, also while its writes fail.
    mayBeStale: true,
    mayBeUncommitted: true,
    replies: { 200: describeReply(json(z.looseObject({}).describe('an OpenAPI document')), 'OpenAPI 3.1') },
    handle: async () => jsonReply((document ??= describe(title, [...operations, operation]))),
  });
  let document: OpenApiDocument | undefined;
  return operation;
}

const ABOUT =
  'Errors are problem details (RFC 9457) with a stable `code`. Any release may add fields and parameters to the ' +
  'paths under /v1, and the changelog lists every incompatible change. See docs/reference/api.md.';

export function describe(title: string, operations: readonly Operation[]): OpenApiDocument {
  const schemas = new Components();
  const paths: Record<string, Json> = {};
  for (const operation of operations) {
    const path = operation.path.replace(/:(\w+)/g, '{$1}');
    paths[path] = { ...paths[path], [operation.method]: describeOne(operation, schemas) };
  }
  return {
    openapi: '3.1.0',
    info: { title, version: '1', description: ABOUT },
    paths,
    components: {
      schemas: schemas.all,
      securitySchemes: { login: { type: 'http', scheme: 'bearer', description: "An operator's token" } },
    },
  };
}

function describeOne(
  { id, summary, params, query, headers, request, replies, role, audience, errorBody }: Operation,
  schemas: Components,
): Json {
  const answers = role === undefined ? replies : { 401: 'A login is required', ...replies };
  return {
    operationId: id,
    summary,
    ...(audience && { 'x-audience': audience }),
    ...(role === undefined ? {} : { security: [{ login: [] }] }),
    parameters: [...parameters(params, 'path'), ...parameters(query, 'query'), ...parameters(headers, 'header')],
    ...(request ? { requestBody: { required: true, content: describeContent(request, schemas, 'input') } } : {}),
    responses: {
      ...Object.fromEntries(
        Object.entries(answers).map(([status, reply]) => {
          if (typeof reply !== 'string')
            return [status, { description: reply.description, content: describeContent(reply.content, schemas) }];
          return [status, { description: reply, ...(Number(status) >= 400 ? { content: problem(schemas) } : {}) }];
        }),
      ),
      default: errorBody
        ? {
            description: "An error, in the format of the request's protocol",
            content: { ...describeContent([json(rpcStatusSchema), protobuf], schemas), ...problem(schemas) },
          }
        : { description: 'A problem (RFC 9457)', content: problem(schemas) },
    },
  };
}

const parameters = (schemas: Parameters = {}, where: 'path' | 'query' | 'header'): Json[] =>
  Object.entries(schemas).map(([name, schema]) => {
    const { description, ...described } = toJsonSchema(schema);
    return {
      name,
      in: where,
      required: where === 'path' || !schema.safeParse(undefined).success,
      description,
      schema: described,
    };
  });

const describeContent = (contents: readonly Content[], schemas: Components, side: Side = 'output'): Json =>
  Object.fromEntries(contents.map((content) => [content.type, mediaType(content, schemas, side)]));

function mediaType(
  { type, message, signed, json: schema, nullDepth = 2 }: Content,
  schemas: Components,
  side: Side,
): Json {
  if (message) return { schema: schemas.refTo(message) };
  if (signed) {
    const body = { contentMediaType: 'application/cbor', contentSchema: schemas.refTo(signed) };
    return { schema: { allOf: [schemas.refTo(signedMessage), { properties: { body } }] } };
  }
  if (schema) return { schema: allowNulls(toJsonSchema(schema, side), side === 'input' ? nullDepth : 0) };
  if (type.startsWith('text/')) return { schema: { type: 'string' } };
  // If a binary request has a schema, openapi-python-client generates code that fails for a JSON array too.
  return side === 'input' ? {} : { schema: { type: 'string', format: 'binary' } };
}

const problem = (schemas: Components): Json => ({
  [PROBLEM_TYPE]: { schema: schemas.refTo({ type: 'problem', schema: problemSchema }) },
});

/** Collects message schemas, so that each type is defined only once. */
class Components {
  readonly all: Record<string, Json> = {};

  refTo({ type, schema }: Described): Json {
    this.all[type] ??= toJsonSchema(schema);
    return { $ref: `#/components/schemas/${type}` };
  }
}

/** The body of an OTLP error. */
const rpcStatusSchema = z.object({ code: z.int(), message: z.string() }).describe('a google.rpc.Status');

/** The body of every other error. Additional members, such as `party`, `round` and `path`, depend on the code. */
const problemSchema = z.looseObject({
  type: z.string().describe('The error code, prefixed with urn:secagg:problem:'),
  title: z.string(),
  status: z.int(),
  detail: z.string(),
  code: z.enum(Object.keys(problems) as [ProblemCode, ...ProblemCode[]]),
});
