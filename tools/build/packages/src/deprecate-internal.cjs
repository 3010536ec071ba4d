/**
 * Rewrites a package's type declarations so that the documented API comes first. The other exports are tagged as
 * deprecated, because that is the only tag that makes an editor list a name last. A type that the documented API
 * accepts or returns is not tagged, because an application needs it to annotate its own code.
 */
const ts = require('typescript');

const TAG = '@deprecated Internal to Secagg, and exported only for compatibility. Use the API in the README.';

const getName = (statement) => (statement.declarationList?.declarations[0] ?? statement).name?.text;

function addTag(statement) {
  if (ts.getJSDocDeprecatedTag(statement)) return statement.getFullText();
  const comment = statement.jsDoc?.at(-1)?.getText() ?? '/** */';
  return `\n\n${comment.replace(/\s*\*\/$/, `\n * ${TAG}\n */`)}\n${statement.getText()}`;
}

const hasModifier = (node, kind) => node.modifiers?.some((modifier) => modifier.kind === kind);

const isHidden = (node) =>
  hasModifier(node, ts.SyntaxKind.ProtectedKeyword) ||
  ts.getJSDocTags(node).some(({ tagName }) => tagName.text === 'internal');

const declaresType = (statement) => !ts.isVariableStatement(statement) && !ts.isFunctionDeclaration(statement);

/** Returns the name that a type reference, an `extends` clause or a `typeof` query refers to. */
function getReferencedName(node) {
  if (ts.isTypeReferenceNode(node)) return node.typeName.getText();
  if (ts.isExpressionWithTypeArguments(node)) return node.expression.getText();
  return ts.isTypeQueryNode(node) ? node.exprName.getText() : undefined;
}

/** Returns the roots, and every statement that their public signatures refer to, directly or indirectly. */
function findReachable(statements, roots) {
  const reachable = new Set(roots);
  const visit = (node) => {
    if (isHidden(node)) return;
    const name = getReferencedName(node);
    if (name) for (const statement of statements) if (getName(statement) === name) reachable.add(statement);
    ts.forEachChild(node, visit);
  };
  // Iterating over a set also visits the elements that are added in the meantime.
  for (const statement of reachable) visit(statement);
  return reachable;
}

/**
 * @param {string} declarations the output of API Extractor
 * @param {readonly string[]} documented the names of the documented exports
 * @param {readonly string[]} [sharedTypes] the names of the types that another package's documented API refers to
 * @returns {string}
 */
function deprecateInternal(declarations, documented, sharedTypes = []) {
  const { statements } = ts.createSourceFile('index.d.ts', declarations, ts.ScriptTarget.Latest, true);
  // API Extractor renames a declaration if its name is taken, and exports it in a separate statement.
  const specifiers = statements.filter(ts.isExportDeclaration).flatMap(({ exportClause }) => exportClause.elements);
  const aliases = new Map(specifiers.map(({ name, propertyName = name }) => [propertyName.text, name.text]));
  const getExportedName = (statement) =>
    hasModifier(statement, ts.SyntaxKind.ExportKeyword) ? getName(statement) : aliases.get(getName(statement));
  const findExports = (names) => statements.filter((statement) => names.includes(getExportedName(statement)));
  const roots = findExports(documented);
  const reachable = findReachable(statements, [...roots, ...findExports(sharedTypes)]);
  const first = [];
  const last = [];
  for (const statement of statements) {
    const isNeededType = reachable.has(statement) && declaresType(statement);
    if (ts.isImportDeclaration(statement) || roots.includes(statement)) first.push(statement.getFullText());
    else last.push(getExportedName(statement) && !isNeededType ? addTag(statement) : statement.getFullText());
  }
  return `${first.join('')}\n\n// The documented API ends here.\n${last.join('')}\n`;
}

module.exports = { deprecateInternal };
