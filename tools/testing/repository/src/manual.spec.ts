/** Keeps the README and the manual short, the design pages indexed, and the released documentation paths working. */
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { readText, root, trackedFiles } from './tree';

/** Counts words as `wc -w` does, including code and tables. */
const countWords = (pages: readonly string[]): number => pages.map(readText).join('\n').trim().split(/\s+/).length;

describe('the README', () => {
  it('has at most 900 words', () => {
    expect(countWords(['README.md'])).toBeLessThanOrEqual(900);
  });

  it('has one image', () => {
    expect(readText('README.md').match(/!\[|<img/g)).toHaveLength(1);
  });
});

describe('the manual', () => {
  it('has at most 126,000 words', () => {
    expect(countWords(trackedFiles('docs/*.md'))).toBeLessThanOrEqual(126_000);
  });
});

describe('the guide', () => {
  const pages = trackedFiles('docs/guide/*.md');

  it('has between one and eleven pages', () => {
    expect(pages.length).toBeGreaterThan(0);
    expect(pages.length).toBeLessThanOrEqual(11);
  });

  it('has at most 9,000 words', () => {
    expect(countWords(pages)).toBeLessThanOrEqual(9000);
  });
});

it.each(['docs/design', 'docs/design/adr'])('links to every page of %s from its index', (directory) => {
  const index = readText(`${directory}/README.md`);
  const pages = trackedFiles(`:(glob)${directory}/*.md`).map((path) => basename(path));
  expect(pages.filter((name) => !index.includes(`](${name})`))).toEqual(['README.md']);
});

// Lint checks that the link in each pointer page leads to an existing page.
describe('released documentation paths', () => {
  const pages = trackedFiles('docs/*.md');

  it.each(trackedFiles('tools/testing/testbed/releases'))('has every page that the programs in %s name', (archive) => {
    const programs = brotliDecompressSync(readFileSync(join(root, archive))).toString();
    const named = [...new Set(programs.match(/docs\/[\w/-]+\.md/g))];
    expect(named).not.toEqual([]);
    expect(named.filter((path) => !pages.includes(path))).toEqual([]);
  });

  // The archives do not contain the files in `deploy`.
  it('has every page that released alert rules and deployment files name', () => {
    const operations = ['configuration', 'monitoring', 'rounds', 'set-up', 'troubleshooting'];
    const names = ['alerts', 'deploy', 'fleet', 'litellm', ...operations.map((name) => `operations/${name}`)];
    expect(names.filter((name) => !pages.includes(`docs/${name}.md`))).toEqual([]);
  });

  it('has only pointers outside the guide, the reference and the design', () => {
    const others = pages.filter((path) => !/^docs\/(guide|reference|design)\//.test(path));
    expect(others.filter((path) => !/^.*\]\(.+\.md\b.*\n$/.test(readText(path)))).toEqual([]);
  });
});
