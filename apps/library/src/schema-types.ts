/**
 * Generates plain TypeScript declarations from the schemas that the handles use, so that the published declarations
 * need no other package. If a handle uses another schema's type, add it to the list below.
 */
import { requestRankAnswerSchema, requestRankSchema } from '@secagg/client/internal/router-node/replies';
import { routerNodeStatusSchema } from '@secagg/client/internal/router-node/status';
import { vectorRoundSchema, vectorSubmissionSchema } from '@secagg/client/internal/router-node/vectors';
import { publishedSignalSchema } from '@secagg/coordinator-api/published-signal';
import { signalReceiptSchema } from '@secagg/coordinator-api/signal-status';
import { RewardObservation } from '@secagg/schema';
import { ingestAnswerSchema } from '@secagg/schema/internal/ingest-answer';
import { MAX_LAYOUT_KEYS } from '@secagg/schema/internal/layout/layout';
import { createRequestSignalSchema } from '@secagg/schema/internal/signal/request-signal';
import * as z from 'zod';
import { configSchema as coordinatorSchema } from '../../coordinator/src/config';
import { configSchema as nodeSchema } from '../../router-node/src/config';

/** `input` is for values that the application provides, in which fields with a default are optional. */
const SCHEMAS: readonly (readonly [name: string, schema: z.ZodType, io: 'input' | 'output'])[] = [
  ['CoordinatorSettings', coordinatorSchema, 'input'],
  ['RouterNodeSettings', nodeSchema, 'input'],
  ['RewardObservation', RewardObservation, 'input'],
  ['RequestRank', requestRankSchema, 'input'],
  ['RequestRankAnswer', requestRankAnswerSchema, 'output'],
  ['IngestAnswer', ingestAnswerSchema, 'output'],
  // The input of `reward_signals` has no type, because its size is checked first.
  ['RequestSignal', createRequestSignalSchema(MAX_LAYOUT_KEYS), 'output'],
  ['SignalReceipt', signalReceiptSchema, 'output'],
  ['PublishedSignal', publishedSignalSchema, 'output'],
  ['RouterNodeStatus', routerNodeStatusSchema, 'output'],
  ['VectorRound', vectorRoundSchema, 'output'],
  ['VectorSubmission', vectorSubmissionSchema, 'output'],
];

type Schema = z.core.JSONSchema.JSONSchema;

export const declareSchemaTypes = (): string =>
  SCHEMAS.map(([name, schema, io]) => {
    const jsonSchema = z.toJSONSchema(schema, { io, unrepresentable: 'any' });
    return `export type ${name} = ${formatType(jsonSchema, '')};\n`;
  }).join('\n');

function formatType(schema: Schema | boolean | undefined, indent: string): string {
  if (typeof schema !== 'object') return 'unknown';
  const format = (inner: unknown) => formatType(inner as Schema, indent);
  const union = (types: readonly string[]) => [...new Set(types)].join(' | ');
  const alternatives = schema.anyOf ?? schema.oneOf;
  if (schema.const !== undefined) return JSON.stringify(schema.const);
  if (schema.enum) return union(schema.enum.map((value) => JSON.stringify(value)));
  if (alternatives) return union(alternatives.map(format));
  if (schema.allOf && !schema.type) return schema.allOf.map((part) => `(${format(part)})`).join(' & ');
  if (Array.isArray(schema.type)) return union(schema.type.map((type: unknown) => format({ ...schema, type })));
  if (schema.type === 'array')
    return schema.prefixItems
      ? `readonly [${schema.prefixItems.map(format).join(', ')}]`
      : `ReadonlyArray<${format(schema.items)}>`;
  if (schema.type === 'object')
    return schema.properties ? formatObject(schema, indent) : `Record<string, ${format(schema.additionalProperties)}>`;
  return schema.type === 'integer' ? 'number' : (schema.type ?? 'unknown');
}

function formatObject({ properties = {}, required = [] }: Schema, indent: string): string {
  const inner = `${indent}  `;
  const lines = Object.entries(properties).flatMap(([name, field]) => {
    const { description, default: value } = field as Schema;
    const notes = [description, value === undefined ? '' : `@defaultValue \`${JSON.stringify(value)}\``];
    const comment = notes.join(' ').trim().replaceAll('*/', '*\\/');
    const key = /^[a-z_]\w*$/i.test(name) ? name : JSON.stringify(name);
    const declaration = `${key}${required.includes(name) ? '' : '?'}: ${formatType(field, inner)};`;
    return comment === '' ? [declaration] : [`/** ${comment} */`, declaration];
  });
  return `{\n${lines.map((line) => `${inner}${line}\n`).join('')}${indent}}`;
}
