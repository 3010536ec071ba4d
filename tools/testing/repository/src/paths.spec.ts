import { readText, trackedFiles } from './tree';

const path = /`((?:libs|apps|tools|docs|vectors)\/[\w./-]+)`/g;

it('mentions only existing paths in the docs', () => {
  const files = trackedFiles();
  const exists = (name: string) =>
    files.some((file) => file === name || file.startsWith(`${name.replace(/\/$/, '')}/`));
  const named = trackedFiles('*.md').flatMap((document) =>
    [...readText(document).matchAll(path)].map((match) => ({ document, name: match[1] })),
  );
  expect(named.length).toBeGreaterThan(30);
  expect(named.filter(({ name }) => !exists(name))).toEqual([]);
});
