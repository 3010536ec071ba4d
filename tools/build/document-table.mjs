/**
 * Updates a generated section of a document. The section lies between two marker comments, and the rest is left
 * unchanged.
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
 */
export async function writeParts(name, pages) {
  const { check } = scriptCommand(name, `Writes the generated list in ${Object.keys(pages).join(' and ')}.`)
    .option('--check', 'do not write; exit with status 1 if the list is out of date', false)
    .parse()
    .opts();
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
    const wanted = [head, ...updated].join(begin);
    if (!check) writeFileSync(document, wanted);
    else if (wanted !== present) {
      console.error(`The list in ${page} is out of date. Run npm run ${name} to update it.`);
      process.exitCode = 1;
    }
  }
}
