/**
 * Rewrites a package's type declarations so that the documented API comes first. The other exports are tagged as
 * deprecated, because that is the only tag that makes an editor list a name last.
 */
const ts = require('typescript');

const TAG = '@deprecated Internal to Secagg, and exported only for compatibility. Use the API in the README.';

const getName = (statement) => (statement.declarationList?.declarations[0] ?? statement).name?.text;

function addTag(statement) {
  if (ts.getJSDocDeprecatedTag(statement)) return statement.getFullText();
  const comment = statement.jsDoc?.at(-1)?.getText() ?? '/** */';
  return `\n\n${comment.replace(/\s*\*\/$/, `\n * ${TAG}\n */`)}\n${statement.getText()}`;
}

/**
 * @param {string} declarations the output of API Extractor
 * @param {readonly string[]} documented the names of the documented exports
 * @returns {string}
 */
function deprecateInternal(declarations, documented) {
  const { statements } = ts.createSourceFile('index.d.ts', declarations, ts.ScriptTarget.Latest, true);
  // API Extractor renames a declaration if its name is taken, and exports it in a separate statement.
  const specifiers = statements.filter(ts.isExportDeclaration).flatMap(({ exportClause }) => exportClause.elements);
  const aliases = new Map(specifiers.map(({ name, propertyName = name }) => [propertyName.text, name.text]));
  const first = [];
  const last = [];
  for (const statement of statements) {
    const isExported = statement.modifiers?.some(({ kind }) => kind === ts.SyntaxKind.ExportKeyword);
    const name = isExported ? getName(statement) : aliases.get(getName(statement));
    if (ts.isImportDeclaration(statement) || documented.includes(name)) first.push(statement.getFullText());
    else last.push(name ? addTag(statement) : statement.getFullText());
  }
  return `${first.join('')}\n\n// The documented API ends here.\n${last.join('')}\n`;
}

module.exports = { deprecateInternal };
