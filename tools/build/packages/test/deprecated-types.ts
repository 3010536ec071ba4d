/** Finds the deprecated types that a documented API needs, following its imports into other packages. */
import ts from 'typescript';

const hasTag = (node: ts.Node, name: string): boolean =>
  ts.getJSDocTags(node).some(({ tagName }) => tagName.text === name);

const isHidden = (node: ts.Node): boolean => hasTag(node, 'internal') || node.getText().startsWith('protected ');

const isOwnPackage = (node: ts.Node): boolean => node.getSourceFile().fileName.includes('/@secagg/');

/**
 * @param documented the names of the documented exports, by the path of the installed declarations
 * @returns the names of the deprecated types that those exports refer to, directly or indirectly
 */
export function listDeprecatedTypes(documented: ReadonlyMap<string, readonly string[]>): string[] {
  const program = ts.createProgram([...documented.keys()], { module: ts.ModuleKind.NodeNext, types: [] });
  const checker = program.getTypeChecker();
  const getDeclarations = (symbol: ts.Symbol | undefined): ts.Declaration[] => {
    const target = symbol && symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
    return target?.declarations?.filter(isOwnPackage) ?? [];
  };

  const roots = [...documented].flatMap(([file, names]) => {
    const module = checker.getSymbolAtLocation(program.getSourceFile(file) as ts.SourceFile) as ts.Symbol;
    return names.flatMap((name) => getDeclarations(checker.tryGetMemberInModuleExports(name, module)));
  });
  // A documented export may be a deprecated alias on purpose.
  const reachable = new Set(roots.filter((root) => !hasTag(root, 'deprecated')));
  const deprecated = new Set<string>();

  function visit(node: ts.Node): void {
    if (isHidden(node)) return;
    const declarations = ts.isIdentifier(node) ? getDeclarations(checker.getSymbolAtLocation(node)) : [];
    for (const declaration of declarations) {
      reachable.add(declaration);
      const isType = ts.isInterfaceDeclaration(declaration) || ts.isTypeAliasDeclaration(declaration);
      if ((isType || ts.isClassDeclaration(declaration)) && hasTag(declaration, 'deprecated'))
        deprecated.add(node.getText());
    }
    ts.forEachChild(node, visit);
  }

  // Iterating over a set also visits the elements that are added in the meantime.
  for (const declaration of reachable) visit(declaration);
  return [...deprecated].sort();
}
