/** Lists the operations in an OpenAPI document in the form used by the docs, such as `GET /v1/fleet`. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const listOperations = ({ paths }: { readonly paths: Readonly<Record<string, object>> }): string[] =>
  Object.entries(paths)
    .flatMap(([path, methods]) => Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`))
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
