import type * as z from 'zod';
import { isScalar, type SchemaNode, toSchemaNode, unwrapNode } from './schema-node';

/** Limits on the number of CBOR items in a message. */
export interface ItemLimits {
  /** The maximum number of items of any type. A map key and its value count as one. */
  readonly items: number;
  /** The maximum number of maps, arrays and byte strings, each of which uses about a hundred bytes of memory. */
  readonly objects: number;
}

/**
 * The limits of every message, whatever its schema allows. The limits of nested lists multiply, so a schema can allow
 * billions of items although each of its lists is bounded. ADR 280 compares these limits with honest messages.
 */
export const MAX_MESSAGE_ITEMS: ItemLimits = { items: 2 ** 24, objects: 2 ** 23 };

/** Headroom for fields added by later releases, so that those are reported as unknown rather than as too large. */
const UNKNOWN = 1000;

/**
 * Computes the maximum item counts of a valid value. The decoder stops at these limits, because untrusted input could
 * otherwise allocate an object for every byte: an empty byte string takes only one byte on the wire.
 */
export const computeItemLimits = (schema: z.ZodType): ItemLimits => ({
  items: UNKNOWN + countItems(toSchemaNode(schema), 1),
  objects: UNKNOWN + countItems(toSchemaNode(schema), 0),
});

/** @param scalar How much a string or number counts: 1 when counting items, 0 when counting objects. */
function countItems(schema: SchemaNode, scalar: 0 | 1): number {
  const { type, shape, element, options, checks = [] } = schema._zod.def;
  const count = (inner: SchemaNode): number => countItems(inner, scalar);
  if (shape) return Object.values(shape).reduce((sum, field) => sum + count(field), 1);
  if (options) return Math.max(...options.map(count));
  const wrapped = unwrapNode(schema);
  if (wrapped) return count(wrapped);
  // Custom schemas are byte strings, or integer arrays that are validated whole and declare `maxItems` in metadata.
  if (type === 'custom') return 1 + scalar * (schema.meta()?.maxItems ?? 0);
  if (isScalar(schema)) return scalar;
  if (!element) return Infinity;
  const perElement = count(element);
  return perElement === 0 ? 1 : 1 + perElement * Math.min(...checks.map((check) => check._zod.def.maximum ?? Infinity));
}
