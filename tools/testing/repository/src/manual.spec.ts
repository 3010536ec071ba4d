/** Checks the manual's structure, its indexes, and the documentation paths that releases print. */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { RELEASES } from '@secagg/testbed/last-release';
import { readText, root, trackedFiles } from './tree';

const listLinks = (page: string): string[] =>
  [...readText(page).matchAll(/\]\(([^)#]+\.md)\)/g)].map(([, target]) => posix.join(posix.dirname(page), target));

const pages = trackedFiles('docs/*.md');
const pointers = pages.filter((page) => readText(page).startsWith('# Moved\n'));

it('lists every page except the pointers in an index', () => {
  const direct = listLinks('docs/README.md');
  const indexes = direct.filter((page) => /^docs\/.+\/README\.md$/.test(page));
  const listed = ['docs/README.md', ...direct, ...indexes.flatMap(listLinks)];
  expect(pages.filter((page) => !listed.includes(page))).toEqual(pointers);
});

describe('the documentation paths that releases print', () => {
  /** Version 0.5.0 moved the pages to their current directories. */
  const releases = RELEASES.slice(0, RELEASES.indexOf('d4c6b0b7') + 1);
  const pages = trackedFiles('docs/*.md');

  it.each(releases)('exist for %s', (release) => {
    const archive = readFileSync(join(root, `tools/testing/testbed/releases/${release}.json.br`));
    const files: Record<string, string> = JSON.parse(brotliDecompressSync(archive).toString()).files;
    // Released migrations never change, so their SQL comments still name earlier pages.
    const programs = Object.values(files)
      .join('\n')
      .replace(/^ +-- .*/gm, '');
    const named = [...new Set(programs.match(/docs\/[\w/-]+\.md/g))];
    expect(named).not.toEqual([]);
    expect(named.filter((path) => !pages.includes(path))).toEqual([]);
  });
});
