/** Extracts the example from each published library's README, together with its documented output. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const workspace = join(__dirname, '../../../..');
export const { libraries: publishedLibraries, locateLibrary } = jest.requireActual<{
  libraries: string[];
  locateLibrary: (name: string) => string;
}>('../../published-libraries.cjs');
/** The libraries whose example runs alone. That of `@secagg/ai-sdk` needs a model provider. */
export const libraries = publishedLibraries.filter((name) => name !== 'ai-sdk');

export function readExample(library: string): { readonly code: string; readonly prints: string } {
  const readme = readFileSync(join(workspace, locateLibrary(library), 'README.md'), 'utf8');
  const code = /^```ts\n(.*?)^```$/ms.exec(readme)?.[1];
  const prints = code && /^console\.log\(.*\); \/\/ (.+)$/m.exec(code)?.[1];
  if (!prints)
    throw new Error(
      `${locateLibrary(library)}/README.md needs an example with its output in a comment after console.log`,
    );
  return { code, prints };
}

/** Wraps an example in an async function, because CommonJS has no top-level `await`. */
export function wrapInFunction(code: string): string {
  const imports = code.match(/^import .*?;$/gms) ?? [];
  const rest = imports.reduce((text, statement) => text.replace(statement, ''), code);
  return `${imports.join('\n')}\nvoid (async () => {\n${rest}\n})();\n`;
}

/** Returns the names that a library's `index.ts` exports, including its types. */
export function listExports(library: string): string[] {
  const source = readFileSync(join(workspace, locateLibrary(library), 'src/index.ts'), 'utf8');
  return [...source.matchAll(/^export (?:type )?\{([^}]*)\}/gm)].flatMap(
    ([, list]) => list.match(/\w+(?=\s*(,|$))/g) ?? [],
  );
}
