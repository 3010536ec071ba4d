/** The parts of a zod schema that the decoder's limits depend on. zod exposes `_zod` for tooling. */
import type * as z from 'zod';

export interface SchemaNode {
  meta(): { readonly maxItems?: number } | undefined;
  validate(value: unknown): boolean;
  readonly _zod: {
    readonly def: {
      readonly type: string;
      readonly shape?: Readonly<Record<string, SchemaNode>>;
      readonly element?: SchemaNode;
      readonly options?: readonly SchemaNode[];
      readonly discriminator?: string;
      readonly innerType?: SchemaNode;
      readonly in?: SchemaNode;
      readonly out?: SchemaNode;
      readonly checks?: readonly { readonly _zod: { readonly def: { readonly maximum?: number } } }[];
    };
  };
}

export const toSchemaNode = (schema: z.ZodType): SchemaNode => schema as unknown as SchemaNode;

/** The schema types that encode as a single CBOR item. */
const SCALARS: ReadonlySet<string> = new Set(['string', 'number', 'boolean', 'literal', 'enum', 'null']);

export const isScalar = (schema: SchemaNode): boolean => SCALARS.has(schema._zod.def.type);

/** Returns the schema inside a wrapper, such as an optional field or a check that precedes the schema. */
export function unwrapNode({ _zod: { def } }: SchemaNode): SchemaNode | undefined {
  return def.in?._zod.def.type === 'unknown' ? def.out : def.innerType;
}
