/** Lists the pages of the sidebar. All paths are relative to the repository's root. */
import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../../..', import.meta.url));
// Vite would bundle an imported module into this file, where that module's own `require` does not work.
const { libraries, locateLibrary } = createRequire(import.meta.url)('../../published-libraries.cjs') as {
  libraries: string[];
  locateLibrary: (name: string) => string;
};

export const readText = (path: string): string => readFileSync(join(root, path), 'utf8');

export const readTitle = (path: string): string => /^# (.*)$/m.exec(readText(path))?.[1] ?? path;

export const libraryPages = libraries.map((name) => `${locateLibrary(name)}/README.md`);

/**
 * Lists a directory's pages in the order of their last links in its README, or in the main README if it has none.
 * Pages without a link follow in alphabetical order.
 */
export function listPages(directory: string): string[] {
  const pages = readdirSync(join(root, directory))
    .filter((name) => name.endsWith('.md'))
    .map((name) => `${directory}/${name}`)
    .sort();
  const index = pages.find((path) => path.endsWith('/README.md')) ?? 'README.md';
  const links = [...readText(index).matchAll(/\]\(([^)#]+\.md)\)/g)]
    .map(([, target]) => posix.join(posix.dirname(index), target))
    .filter((path, position, all) => all.lastIndexOf(path) === position);
  return [...new Set([index, ...links, ...pages])].filter((path) => pages.includes(path));
}
