/** Checks that the links and paths in Markdown files, and the citations of documents in source code, are not broken. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const files = execFileSync('git', ['ls-files', '-z'], { encoding: 'utf8' }).split('\0').filter(Boolean);
const isFile = (path) => files.includes(path);
const isDirectory = (path) => files.some((file) => file.startsWith(join(path, '/')));

function listHeadings(document) {
  const prose = readFileSync(document, 'utf8').replace(/^```[\s\S]*?^```/gm, '');
  return [...prose.matchAll(/^#+ (.*)/gm)].map(([, heading]) => heading);
}

const toAnchor = (heading) =>
  heading
    .toLowerCase()
    .replace(/[^\p{Letter}\p{Number} _-]/gu, '')
    .replaceAll(' ', '-');

function isValidLink([, target], path) {
  const [file, anchor] = target.split('#');
  const document = file === '' ? path : join(dirname(path), file);
  if (isFile(document)) return anchor === undefined || listHeadings(document).map(toAnchor).includes(anchor);
  // Pages on the documentation site cannot link to directories.
  return path.includes('/') && !path.startsWith('docs/') && isDirectory(document);
}

function isValidCitation([, document, cited = '']) {
  if (!isFile(document)) return false;
  const headings = listHeadings(document).map((heading) => heading.replace(/^\d+(\.\d+)*\.? /, '').trim());
  return [...cited.matchAll(/"([^"]+)"/g)].every(([, heading]) => headings.includes(heading));
}

const isDecision = ([, number, name]) =>
  name
    ? isFile(`docs/design/adr/${number}${name}.md`)
    : files.some((file) => file.startsWith(`docs/design/adr/${number}-`));

// A citation is a path with an optional list of quoted headings, and may wrap onto the next line of its comment.
const SPACE = String.raw`(?:\s*\n\s*(?:\*|\/\/)\s*|\s+)`;
const HEADINGS = String.raw`"[^"\n]+"(?:(?:,| and| to)${SPACE}"[^"\n]+")*`;
const CITATION = new RegExp(String.raw`(docs\/[\w./-]+\.md)(?:,${SPACE}(${HEADINGS}))?`, 'g');
const PATH = /`((?:libs|apps|e2e|tools|docs|vectors)\/[\w./-]+)`/g;

/** Each rule has the files that it applies to, the text that it finds, a check of that text, and an error message. */
const RULES = [
  [/\.md$/, /\]\((?![a-z]+:)([^)\s]+)\)/g, isValidLink, 'broken link'],
  [/\.md$/, PATH, ([, path]) => isFile(path) || isDirectory(path), 'no such path'],
  [/\.(ts|mjs)$/, CITATION, isValidCitation, 'no such document or heading'],
  [/\.(ts|mjs|md)$/, /(?:docs\/design\/adr\/|\bADR )(\d{4})([\w-]*)/g, isDecision, 'no such decision record'],
  [/\.(ts|mjs)$/, /(?:PROTOCOL|\.md,?)\s+(?:sections?|§)\s*\d[\d.]*/g, () => false, 'cite a heading, not a number'],
];

for (const [extension, pattern, isValid, message] of RULES)
  for (const path of files.filter((file) => extension.test(file)))
    for (const match of readFileSync(path, 'utf8').matchAll(pattern)) {
      if (isValid(match, path)) continue;
      console.error(`${path}: ${message}: ${match[0]}`);
      process.exitCode = 1;
    }
