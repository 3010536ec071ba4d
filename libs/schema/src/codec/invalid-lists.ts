/**
 * Bounds the work of reporting an invalid message. zod allocates an issue of several hundred bytes for every invalid
 * element of a list, and has no option to stop at the first. About 120,000 issues overflow its stack.
 */
import { type SchemaNode, unwrapNode } from './schema-node';

/**
 * Truncates every list in a decoded value after its first invalid element. A valid value is unchanged, and an invalid
 * value remains invalid.
 */
export function truncateInvalidLists(schema: SchemaNode, value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  const { shape, element } = schema._zod.def;
  const fields = value as Record<string, unknown>;
  const inner = unwrapNode(schema) ?? selectOption(schema, fields);
  if (inner) truncateInvalidLists(inner, value);
  else if (shape) for (const name in shape) truncateInvalidLists(shape[name], fields[name]);
  else if (element && Array.isArray(value)) {
    const index = value.findIndex((item) => {
      truncateInvalidLists(element, item);
      return !element.validate(item);
    });
    if (index >= 0) value.length = index + 1;
  }
}

/** Returns the option of a discriminated union that applies to a map. */
function selectOption({ _zod: { def } }: SchemaNode, fields: Record<string, unknown>): SchemaNode | undefined {
  const { options, discriminator } = def;
  if (discriminator === undefined) return undefined;
  return options?.find((option) => option._zod.def.shape?.[discriminator].validate(fields[discriminator]));
}
