/** Checks the manual's structure, its indexes, and the documentation paths that releases print. */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { RELEASES } from '@secagg/testbed/last-release';
import { readText, root, trackedFiles } from './tree';

/** The pages that released files outside the archives cite, and every heading that a release cites. Only add to it. */
const CITED_HEADINGS: Record<string, string[]> = JSON.parse(
  readText('tools/testing/repository/src/cited-headings.json'),
);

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
  const printed = new Set([...releases.flatMap(listArchivedPaths), ...Object.keys(CITED_HEADINGS)]);

  it('all exist', () => {
    expect([...printed].filter((path) => !pages.includes(path))).toEqual([]);
  });

  it('lead to the headings that they cite', () => {
    const missing = Object.entries(CITED_HEADINGS).flatMap(([page, headings]) => {
      const text = (pointers.includes(page) ? listLinks(page) : [page]).map(readText).join('\n');
      // A renamed section quotes its former heading.
      const isPresent = (heading: string) => text.includes(`# ${heading}\n`) || text.includes(`"${heading}"`);
      return headings.filter((heading) => !isPresent(heading)).map((heading) => ({ page, heading }));
    });
    expect(missing).toEqual([]);
  });

  it('are the only paths with a pointer', () => {
    expect(pointers.filter((page) => !printed.has(page))).toEqual([]);
  });

  it('include the citations in the current deployment files and examples', () => {
    const text = trackedFiles('deploy', 'examples', ':!*.md').map(readText).join('\n');
    const unlisted = [...text.matchAll(/(docs\/[\w/-]+\.md)(?:, "([^"\n]+)")?/g)].filter(
      ([, page, heading]) => !(page in CITED_HEADINGS) || (heading && !CITED_HEADINGS[page].includes(heading)),
    );
    expect(unlisted.map(([citation]) => `add to cited-headings.json: ${citation}`)).toEqual([]);
  });
});

function listArchivedPaths(release: string): string[] {
  const archive = readFileSync(join(root, `tools/testing/testbed/releases/${release}.json.br`));
  const files: Record<string, string> = JSON.parse(brotliDecompressSync(archive).toString()).files;
  // Released migrations never change, so their SQL comments still name earlier pages.
  const programs = Object.values(files)
    .join('\n')
    .replace(/^ +-- .*/gm, '');
  const paths = programs.match(/docs\/[\w/-]+\.md/g);
  if (!paths) throw new Error(`found no documentation path in the archive of ${release}`);
  return paths;
}
