/** Converts the schemas of parameters and bodies to JSON Schema, in forms that client generators support. */
import { z } from 'zod';

export type JsonSchema = z.core.JSONSchema.JSONSchema;

/** Selects how defaults are described: a field with a default is optional in a request, but present in a response. */
export type Side = 'input' | 'output';

/** By default, the result describes parsed values, so a numeric parameter is an integer. */
export function toJsonSchema(schema: z.core.$ZodType, side: Side = 'output'): JsonSchema {
  const { $schema: _dialect, ...described } = z.toJSONSchema(schema, {
    io: side,
    unrepresentable: 'any',
    override({ zodSchema, jsonSchema }) {
      const { def } = zodSchema._zod;
      // A schema that limits a value's size before validating it starts with `unknown`, which describes nothing.
      if (side === 'input' && def.type === 'pipe' && def.in._zod.def.type === 'unknown')
        Object.assign(jsonSchema, toJsonSchema(def.out, side));
      // `items: false` stops openapi-python-client and Schemathesis, and `maxItems` has the same effect on a tuple.
      if (jsonSchema.items === false) {
        jsonSchema.maxItems = jsonSchema.prefixItems?.length;
        delete jsonSchema.items;
      }
    },
  });
  return described;
}

/** Allows null for the optional fields of a request, down to `depth` levels as in `withoutNulls`. */
export function allowNulls(schema: JsonSchema, depth: number): JsonSchema {
  if (depth === 0) return schema;
  const { anyOf, items, additionalProperties, properties, required = [] } = schema;
  const result = { ...schema };
  if (anyOf) result.anyOf = anyOf.map((alternative) => allowNulls(alternative, depth));
  if (isSchema(items)) result.items = allowNulls(items, depth - 1);
  if (isSchema(additionalProperties)) result.additionalProperties = allowNulls(additionalProperties, depth - 1);
  if (properties)
    result.properties = Object.fromEntries(
      Object.entries(properties).map(([name, property]) => {
        const field = allowNulls(property as JsonSchema, depth - 1);
        return [name, required.includes(name) ? field : orNull(field)];
      }),
    );
  return result;
}

const isSchema = (value: unknown): value is JsonSchema => typeof value === 'object' && !Array.isArray(value);

function orNull(schema: JsonSchema): JsonSchema {
  const { description, default: byDefault, ...constraints } = schema;
  const alternatives = schema.anyOf ?? [constraints];
  if (alternatives.some(({ type }) => [type].flat().includes('null'))) return schema;
  return { description, default: byDefault, anyOf: [...alternatives, { type: 'null' }] };
}
