/**
 * Lists a library's exports, and is the TypeDoc plugin that shares their examples. A library's index.ts names its public
 * exports. Two frozen lists name its undocumented exports: low-level.ts those that the product uses, and compat.ts the
 * rest.
 */
const { readFileSync } = require('node:fs');

const COMMENT = /\/\*.*?\*\/|\/\/[^\n]*/gs;
const EXPORT_LIST = /export (?:type )?\{([^}]*)\} from '[^']+';/g;
const FROZEN_LIST = /export \* from '\.\/(?:low-level|compat)';/g;

/**
 * @param {string} file a library's index.ts, low-level.ts or compat.ts
 * @returns {string[]} the exports that the file itself names
 * @throws if the file contains a statement that could export any other name
 */
function listNamedExports(file) {
  const source = readFileSync(file, 'utf8').replace(COMMENT, '');
  const otherCode = source.replace(EXPORT_LIST, '').replace(FROZEN_LIST, '').trim();
  if (otherCode !== '') throw new Error(`${file}: expected only lists of re-exported names, got ${otherCode}`);
  // The last word of each entry is the exported name, as in `type A as B`.
  return [...source.matchAll(EXPORT_LIST)].flatMap(([, entries]) => entries.match(/\w+(?=\s*(,|$))/g) ?? []);
}

/**
 * Shows an example on the page of every export that it uses, because related exports share one example in the source.
 * @param {import('typedoc').DeclarationReflection[]} exported
 */
function shareExamples(exported) {
  const getComment = (child) => child.signatures?.[0]?.comment ?? child.comment;
  const examples = exported.flatMap((child) => getComment(child)?.getTags('@example') ?? []);
  for (const child of exported) {
    const comment = getComment(child);
    if (!comment || comment.getTag('@example')) continue;
    const imported = new RegExp(`^import [^;]*\\b${child.name}\\b`, 'm');
    const example = examples.find(({ content }) => content.some(({ text }) => imported.test(text)));
    if (example) comment.blockTags.push(example.clone());
  }
}

/** @param {import('typedoc').Application} app */
function load(app) {
  app.converter.on('resolveBegin', ({ project }) => {
    for (const library of project.children) shareExamples(library.children ?? []);
  });
}

module.exports = { listNamedExports, load };
