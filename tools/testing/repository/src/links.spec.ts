import { dirname, join } from 'node:path';
import { toAnchor, readText, trackedFiles } from './tree';

/** Pages on the documentation site cannot link to directories. */
const isOnSite = (path: string): boolean => path.startsWith('docs/') || !path.includes('/');

describe('links between documents', () => {
  it('point to existing files and headings', () => {
    const files = new Set(trackedFiles());
    const links = trackedFiles('*.md').flatMap((path) =>
      [...readText(path).matchAll(/\]\(([^)\s]+)\)/g)].map((match) => ({ path, target: match[1] })),
    );
    const local = links.filter(({ target }) => !/^[a-z]+:/.test(target));
    expect(local.length).toBeGreaterThan(20);
    const broken = local.filter(({ path, target }) => {
      const [file, anchor] = target.split('#') as [string, string?];
      const document = file === '' ? path : join(dirname(path), file);
      const isFolder = !isOnSite(path) && [...files].some((name) => name.startsWith(`${document.replace(/\/$/, '')}/`));
      if (!files.has(document) && !isFolder) return true;
      if (anchor === undefined) return false;
      const anchors = readText(document)
        .split('\n')
        .filter((line) => /^#+ /.test(line))
        .map((line) => toAnchor(line.replace(/^#+ /, '')));
      return !anchors.includes(anchor);
    });
    expect(broken).toEqual([]);
  });
});
