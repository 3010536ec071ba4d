/** Checks the rules that apply to the schema of every message in this directory. */
import { readdirSync } from 'node:fs';
import { computeItemLimits } from '../codec/item-limits';
import { type SchemaNode, toSchemaNode, unwrapNode } from '../codec/schema-node';
import { type Message } from './define';

const exported = readdirSync(__dirname)
  .filter((file) => !file.endsWith('.spec.ts'))
  .flatMap((file) => Object.values(jest.requireActual<Record<string, Partial<Message<unknown>>>>(`./${file}`)));
const messages = [...new Set(exported)].filter((value): value is Message<unknown> => value.maxBytes !== undefined);

/** Lists a schema and all schemas inside it, with their paths. */
function listNodes(node: SchemaNode, path: string): [string, SchemaNode][] {
  const { shape = {}, element, options = [] } = node._zod.def;
  return [
    [path, node],
    ...Object.entries(shape).flatMap(([name, field]) => listNodes(field, `${path}.${name}`)),
    ...[element, unwrapNode(node), ...options].flatMap((inner) => (inner ? listNodes(inner, path) : [])),
  ];
}

const listPaths = ({ schema, type }: Message<unknown>, matches: (node: SchemaNode) => boolean): string[] =>
  listNodes(toSchemaNode(schema), type).flatMap(([path, node]) => (matches(node) ? [path] : []));

it('finds the messages, including those that the index omits', () => {
  expect(messages.map(({ type }) => type)).toEqual(expect.arrayContaining(['epoch', 'work', 'read-proof']));
});

describe.each(messages)('the message $type', (message) => {
  it('bounds every list', () => {
    expect(computeItemLimits(message.schema).items).toBeLessThan(Infinity);
  });

  // zod's default object drops unknown fields, so two encodings would have the same value.
  it('rejects unknown fields in every map', () => {
    const isLoose = ({ _zod: { def } }: SchemaNode) =>
      def.shape !== undefined && (def as { catchall?: SchemaNode }).catchall?._zod.def.type !== 'never';
    expect(listPaths(message, isLoose)).toEqual([]);
  });

  it('never replaces a value while it decodes', () => {
    const replacing = ['default', 'prefault', 'catch', 'transform'];
    expect(listPaths(message, ({ _zod: { def } }) => replacing.includes(def.type))).toEqual([]);
  });
});
