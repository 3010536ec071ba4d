/**
 * Describes where a schema allows maps, arrays and byte strings. Without an outline, an attacker could use the items
 * that a message allows for one long list to build far more expensive values elsewhere.
 */
import { isScalar, type SchemaNode, unwrapNode } from './schema-node';

/** The values that a schema allows at one position. The decoder accepts a scalar at every position. */
export interface Outline {
  /** Present if a map is allowed. Returns the outline of a field, or undefined if the field is unknown. */
  readonly getField?: (name: string) => Outline | undefined;
  /** Present if an array is allowed. */
  readonly element?: Outline;
  readonly allowsBytes: boolean;
}

/** The outline of a schema whose structure is unknown, such as a record or a list with a custom check. */
const ANYTHING: Outline = {
  getField: () => ANYTHING,
  get element() {
    return ANYTHING;
  },
  allowsBytes: true,
};

/** Computes the outline of a position at which any of these schemas may apply. */
export function computeOutline(schemas: readonly SchemaNode[]): Outline {
  const shapes: Readonly<Record<string, SchemaNode>>[] = [];
  const elements: SchemaNode[] = [];
  let allowsBytes = false;
  for (const schema of schemas.flatMap(listAlternatives)) {
    const { type, shape, element } = schema._zod.def;
    if (shape) shapes.push(shape);
    else if (element) elements.push(element);
    else if (type === 'custom' && !schema.meta()?.maxItems) allowsBytes = true;
    else if (!isScalar(schema)) return ANYTHING;
  }
  const names = new Set(shapes.flatMap((shape) => Object.keys(shape)));
  const fields = new Map(
    [...names].map((name) => [name, computeOutline(shapes.flatMap((shape) => shape[name] ?? []))]),
  );
  return {
    getField: shapes.length > 0 ? (name) => fields.get(name) : undefined,
    element: elements.length > 0 ? computeOutline(elements) : undefined,
    allowsBytes,
  };
}

function listAlternatives(schema: SchemaNode): readonly SchemaNode[] {
  const wrapped = unwrapNode(schema);
  return wrapped ? listAlternatives(wrapped) : (schema._zod.def.options?.flatMap(listAlternatives) ?? [schema]);
}
