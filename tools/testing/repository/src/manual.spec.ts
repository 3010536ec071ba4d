/** Checks that the manual's indexes list every page. */
import { posix } from 'node:path';
import { readText, trackedFiles } from './tree';

const listLinks = (page: string): string[] =>
  [...readText(page).matchAll(/\]\(([^)#]+\.md)\)/g)].map(([, target]) => posix.join(posix.dirname(page), target));

const pages = trackedFiles('docs/*.md');

it('lists every page in an index', () => {
  const direct = listLinks('docs/README.md');
  const indexes = direct.filter((page) => /^docs\/.+\/README\.md$/.test(page));
  const listed = ['docs/README.md', ...direct, ...indexes.flatMap(listLinks)];
  expect(pages.filter((page) => !listed.includes(page))).toEqual([]);
});
