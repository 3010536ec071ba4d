import type * as z from 'zod';

/** The parts of a zod schema that determine its size limits. zod exposes `_zod` for tooling. */
interface Inner {
  meta(): { readonly maxItems?: number } | undefined;
  readonly _zod: {
    readonly def: {
      readonly type: string;
      readonly shape?: Readonly<Record<string, Inner>>;
      readonly element?: Inner;
      readonly options?: readonly Inner[];
      readonly innerType?: Inner;
      readonly checks?: readonly { readonly _zod: { readonly def: { readonly maximum?: number } } }[];
    };
  };
}

/** The schema types that encode as a single CBOR item. */
const SCALARS: ReadonlySet<string> = new Set(['string', 'number', 'boolean', 'literal', 'enum', 'null']);

/** Limits on the number of CBOR items in a message. */
export interface ItemLimits {
  /** The maximum number of items of any type. A map key and its value count as one. */
  readonly items: number;
  /** The maximum number of maps, arrays and byte strings, each of which uses about a hundred bytes of memory. */
  readonly objects: number;
}

/** Headroom for fields added by later releases, so that those are reported as unknown rather than as too large. */
const UNKNOWN = 1000;

/**
 * Computes the maximum item counts of a valid value. The decoder stops at these limits, because untrusted input could
 * otherwise allocate an object for every byte: an empty byte string takes only one byte on the wire.
 */
export const computeItemLimits = (schema: z.ZodType): ItemLimits => ({
  items: UNKNOWN + countItems(schema as unknown as Inner, 1),
  objects: UNKNOWN + countItems(schema as unknown as Inner, 0),
});

/** @param scalar How much a string or number counts: 1 when counting items, 0 when counting objects. */
function countItems(schema: Inner, scalar: 0 | 1): number {
  const { type, shape, element, options, innerType, checks = [] } = schema._zod.def;
  const count = (inner: Inner): number => countItems(inner, scalar);
  if (shape) return Object.values(shape).reduce((sum, field) => sum + count(field), 1);
  if (options) return Math.max(...options.map(count));
  if (innerType) return count(innerType);
  // Custom schemas are byte strings, or integer arrays that are validated whole and declare `maxItems` in metadata.
  if (type === 'custom') return 1 + scalar * (schema.meta()?.maxItems ?? 0);
  if (SCALARS.has(type)) return scalar;
  if (!element) return Infinity;
  const perElement = count(element);
  return perElement === 0 ? 1 : 1 + perElement * Math.min(...checks.map((check) => check._zod.def.maximum ?? Infinity));
}
