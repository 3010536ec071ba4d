/** Reads the signatures of a published library from its API report, which lint keeps equal to the library's exports. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { locateLibrary, publishedLibraries, workspace } from './examples';

export interface Parameter {
  readonly name: string;
  readonly type: string;
  readonly isOptional: boolean;
  readonly isRest: boolean;
}

export interface Signature {
  readonly library: string;
  /** The class or interface of a method or constructor. */
  readonly owner?: string;
  readonly name: string;
  readonly parameters: readonly Parameter[];
}

const toParameter = ({ name, type, questionToken, dotDotDotToken }: ts.ParameterDeclaration): Parameter => ({
  name: name.getText(),
  type: type?.getText() ?? '',
  isOptional: questionToken !== undefined,
  isRest: dotDotDotToken !== undefined,
});

function readLibrary(library: string): Signature[] {
  const report = readFileSync(join(workspace, locateLibrary(library), `secagg-${library}.api.md`), 'utf8');
  const source = ts.createSourceFile('api.d.ts', report.split(/^```.*$/m)[1], ts.ScriptTarget.Latest, true);
  const describe = (node: ts.NamedDeclaration & { type?: ts.TypeNode }, owner?: string): Signature[] => {
    const callable = ts.isFunctionLike(node) ? node : node.type;
    if (!callable || !ts.isFunctionLike(callable)) return [];
    const name = node.name?.getText() ?? 'constructor';
    return [{ library, owner, name, parameters: callable.parameters.map(toParameter) }];
  };
  return source.statements.flatMap((statement) => {
    if (ts.isFunctionDeclaration(statement)) return describe(statement);
    if (ts.isVariableStatement(statement)) return statement.declarationList.declarations.flatMap((d) => describe(d));
    if (!ts.isClassDeclaration(statement) && !ts.isInterfaceDeclaration(statement)) return [];
    return [...statement.members].flatMap((member) => describe(member, statement.name?.text));
  });
}

/** Returns every exported function, constructor and method of every published library. */
export const readSignatures = (): Signature[] => publishedLibraries.flatMap(readLibrary);
