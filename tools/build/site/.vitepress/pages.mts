/** Builds the sidebar from the lists in docs/README.md. All paths are relative to the repository's root. */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../../..', import.meta.url));
const CONTENTS = 'docs/README.md';

export const readText = (path: string): string => readFileSync(join(root, path), 'utf8');

const listLinks = (page: string, text = readText(page)): string[] =>
  [...text.matchAll(/\]\(([^)#]+\.md)\)/g)].map(([, target]) => posix.join(posix.dirname(page), target));

const createLink = (page: string) => ({
  text: /^# (.*)$/m.exec(readText(page))?.[1].replaceAll('`', '') ?? page,
  link: `/${page}`,
});

/** The index of a directory becomes a folded group, without the pages that already have a place in the sidebar. */
function createItem(page: string) {
  if (!/^docs\/.+\/README\.md$/.test(page)) return createLink(page);
  const placed = listLinks(CONTENTS);
  const pages = listLinks(page).filter((path) => !placed.includes(path));
  return { ...createLink(page), collapsed: true, items: pages.map(createLink) };
}

/** Each section that has a list becomes a group. */
export function createSidebar() {
  const sections = readText(CONTENTS)
    .split(/^## /m)
    .filter((section) => section.includes('\n- '));
  const groups = sections.map((section, index) => ({
    text: section.split('\n')[0],
    collapsed: index > 0,
    items: listLinks(CONTENTS, section).map(createItem),
  }));
  return [createLink('README.md'), createLink(CONTENTS), ...groups];
}
