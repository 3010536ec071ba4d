/** Lists the public names of the published libraries: their exports and the members of the exported types. */
import { join } from 'node:path';
import ts from 'typescript';
import { libraries } from './published-libraries.cjs';

/**
 * @param root a working tree with its dependencies installed
 * @returns sorted names by library, such as `MemberRole` and `MemberRole.vote`
 */
export function exportedNames(root) {
  const { config } = ts.readConfigFile(join(root, 'tsconfig.base.json'), ts.sys.readFile);
  const { options } = ts.parseJsonConfigFileContent(config, ts.sys, root, { noEmit: true, types: ['node'] });
  const host = { ...ts.createCompilerHost(options), jsDocParsingMode: ts.JSDocParsingMode.ParseNone };
  // Use the tree's own aliases, because an earlier release can have fewer libraries, in other directories.
  const present = libraries.filter((name) => `@secagg/${name}` in options.paths);
  const getEntryPoint = (name) => join(root, options.paths[`@secagg/${name}`][0]);
  const program = ts.createProgram(present.map(getEntryPoint), options, host);
  const checker = program.getTypeChecker();
  // The members of a mapped type have no declarations.
  const isOurs = (symbol) =>
    symbol.declarations?.some((declaration) => !declaration.getSourceFile().fileName.includes('node_modules')) ?? true;

  const listMembers = (symbol) => {
    const types = [
      ...(symbol.flags & ts.SymbolFlags.Type ? [checker.getDeclaredTypeOfSymbol(symbol)] : []),
      ...(symbol.flags & ts.SymbolFlags.Variable ? [checker.getTypeOfSymbol(symbol)] : []),
    ];
    return types
      .filter((type) => type.isUnion() || type.flags & ts.TypeFlags.Object)
      .flatMap((type) => checker.getPropertiesOfType(type))
      .filter((member) => isOurs(member) && !isHidden(member))
      .map((member) => member.name);
  };

  return Object.fromEntries(
    present.map((name) => {
      const names = checker
        .getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(getEntryPoint(name))))
        .flatMap((exported) => {
          const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
          return [exported.name, ...listMembers(symbol).map((member) => `${exported.name}.${member}`)];
        });
      return [name, [...new Set(names)].sort()];
    }),
  );
}

const isHidden = (member) =>
  member.name.startsWith('__') ||
  member.declarations?.some(
    (declaration) => ts.getCombinedModifierFlags(declaration) & (ts.ModifierFlags.Private | ts.ModifierFlags.Protected),
  );
