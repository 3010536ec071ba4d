/** Lists a service's operations, from its OpenAPI document or from the docs. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface OpenApiDocument<Operation = object> {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
}

export const listRoutes = <Operation>({ paths }: OpenApiDocument<Operation>) =>
  Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ ...operation, method: method.toUpperCase(), path })),
  );

/** Uses the same form as the docs, such as `GET /v1/fleet`. */
export const listOperations = (document: OpenApiDocument): string[] =>
  listRoutes(document)
    .map(({ method, path }) => `${method} ${path}`)
    .sort();

const PAGES = { Coordinator: 'design/protocol.md', 'Router-node': 'reference/api.md' } as const;

/** @param service the start of the line that introduces the service's table of operations */
export function documentedOperations(service: keyof typeof PAGES): string[] {
  const page = readFileSync(join(__dirname, '../../../../docs', PAGES[service]), 'utf8');
  const rows = page.split(`\n${service}, by default port `)[1].split('\n\n')[1].split('\n');
  return rows.flatMap((row) => operationsIn(row.split('`')[1])).sort();
}

/** Parses a list such as `GET /healthz, /readyz`, in which a method applies to all paths that follow it. */
function operationsIn(text: string): string[] {
  let method = '';
  return [...text.matchAll(/\b(GET|PUT|POST|DELETE)\b|(\/[\w/{}.-]*)/g)].flatMap(([, verb, path]) => {
    if (verb) method = verb;
    return path ? [`${method} ${path}`] : [];
  });
}
