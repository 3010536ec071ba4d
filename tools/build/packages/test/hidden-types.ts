/** Finds the types that a library's documented API names, but that its package does not export. */
import { readFileSync } from 'node:fs';
import ts from 'typescript';

const getName = (statement: ts.Statement): string | undefined =>
  ts
    .getNameOfDeclaration(
      ts.isVariableStatement(statement)
        ? statement.declarationList.declarations[0]
        : (statement as ts.DeclarationStatement),
    )
    ?.getText();

/** Returns the local names of the exports. API Extractor exports a renamed declaration in a separate statement. */
function listExported(statement: ts.Statement): (string | undefined)[] {
  if (ts.isExportDeclaration(statement) && statement.exportClause && ts.isNamedExports(statement.exportClause))
    return statement.exportClause.elements.map(({ name, propertyName = name }) => propertyName.text);
  return statement.getText().startsWith('export ') ? [getName(statement)] : [];
}

const isInternal = (node: ts.Node): boolean =>
  ts.getJSDocTags(node).some(({ tagName }) => tagName.text === 'internal') || node.getText().startsWith('protected ');

/**
 * Includes inherited members. Skips internal and protected members, and indirect references such as `Measure['mean']`.
 * @param file the package's bundled declarations
 * @returns entries such as `RoutingOptions: FleetAdvice`
 */
export function listHiddenTypes(file: string, documented: readonly string[]): string[] {
  const { statements } = ts.createSourceFile(file, readFileSync(file, 'utf8'), ts.ScriptTarget.Latest, true);
  const exported = new Set(statements.flatMap(listExported));
  const findDeclarations = (name: string): ts.Statement[] =>
    statements.filter((statement) => getName(statement) === name);

  function findHidden(node: ts.Node): string[] {
    if (isInternal(node) || ts.isIndexedAccessTypeNode(node)) return [];
    const hidden: string[] = [];
    if (ts.isExpressionWithTypeArguments(node))
      hidden.push(...findDeclarations(node.expression.getText()).flatMap(findHidden));
    const name = ts.isTypeReferenceNode(node) ? node.typeName.getText() : undefined;
    if (name && !exported.has(name) && findDeclarations(name).length > 0) hidden.push(name);
    ts.forEachChild(node, (child) => void hidden.push(...findHidden(child)));
    return hidden;
  }

  return documented.flatMap((name) =>
    [...new Set(findDeclarations(name).flatMap(findHidden))].map((type) => `${name}: ${type}`),
  );
}
