/**
 * Updates generated content that is committed: a section of a document, or a copy of a file. A section lies between
 * two marker comments, and the rest of its document is left unchanged.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { scriptCommand } from './command.mjs';
import { root } from './declarations.mjs';

/** Groups entries by their `of` field and renders each non-empty group under its title, in the order of `titles`. */
export const sections = (titles, entries, render) =>
  Object.entries(titles)
    .map(([of, title]) => [title, entries.filter((entry) => entry.of === of)])
    .filter(([, own]) => own.length > 0)
    .map(([title, own]) => `### ${title}\n\n${render(own)}`)
    .join('\n\n');

/**
 * Implements `npm run <name> [-- --check]`. By default it rewrites the section. With --check it only compares, and
 * exits with status 1 if the section is out of date.
 *
 * @param pages maps the path of each page to a function that returns its section as Markdown, or an array with
 *   its sections in order
 * @param {Record<string, string>} copies maps the path of each generated copy to the path of its original
 */
export async function writeParts(name, pages, copies = {}) {
  const description = [
    `Writes the generated list in ${Object.keys(pages).join(' and ')}.`,
    ...Object.entries(copies).map(([copy, original]) => `Copies ${original} to ${copy}.`),
  ];
  const { check } = scriptCommand(name, description.join(' '))
    .option('--check', 'do not write; exit with status 1 if a file is out of date', false)
    .parse()
    .opts();
  /** @type {(path: string, wanted: string) => void} */
  const update = (path, wanted) => {
    if (!check) writeFileSync(join(root, path), wanted);
    else if (wanted !== readFileSync(join(root, path), 'utf8')) {
      console.error(`${path} is out of date. Run npm run ${name} to update it.`);
      process.exitCode = 1;
    }
  };
  const begin = `<!-- ${name}: written by npm run ${name} -->`;
  const end = `<!-- end of ${name} -->`;
  for (const [page, text] of Object.entries(pages)) {
    const document = join(root, page);
    const present = readFileSync(document, 'utf8');
    const parts = [await text()].flat();
    const [head, ...tails] = present.split(begin);
    if (tails.length !== parts.length || !tails.every((tail) => tail.includes(end)))
      throw new Error(`expected ${parts.length} of each of the markers ${begin} and ${end} in ${document}`);
    const updated = tails.map((tail, index) => `\n\n${parts[index]}\n\n${tail.slice(tail.indexOf(end))}`);
    update(page, [head, ...updated].join(begin));
  }
  for (const [copy, original] of Object.entries(copies)) update(copy, readFileSync(join(root, original), 'utf8'));
}
