/** Finds the commands in the declarations of conditions. It reads their source, because remedies depend on facts. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';

export interface DeclaredCommand {
  readonly file: string;
  /** Undefined for a remedy that several conditions share. */
  readonly reason: string | undefined;
  /** The words before the first option or value, such as `fleet policy`. */
  readonly name: string;
}

const ROOT = join(__dirname, '../..');

export function listDeclaredCommands(): DeclaredCommand[] {
  const search = ['grep', '--untracked', '-l', 'defineCondition', '--', 'apps/*.ts', 'libs/*.ts', ':!*.spec.ts'];
  const files = execFileSync('git', search, { cwd: ROOT, encoding: 'utf8' }).trim().split('\n');
  return files.flatMap((file) => findCommands(file, readFileSync(join(ROOT, file), 'utf8')));
}

/** @throws Error if a command is not an array that starts with its name */
export function findCommands(file: string, source: string): DeclaredCommand[] {
  const commands: DeclaredCommand[] = [];
  const visit = (node: ts.Node, outerReason: string | undefined): void => {
    const reason = readReason(node) ?? outerReason;
    if (isProperty(node, 'command')) commands.push({ file, reason, name: readName(file, node) });
    ts.forEachChild(node, (child) => visit(child, reason));
  };
  visit(ts.createSourceFile(file, source, ts.ScriptTarget.Latest, true), undefined);
  return commands;
}

const isProperty = (node: ts.Node, name: string): boolean =>
  (ts.isPropertyAssignment(node) || ts.isShorthandPropertyAssignment(node)) && node.name.getText() === name;

function readReason(node: ts.Node): string | undefined {
  const property = ts.isObjectLiteralExpression(node) && node.properties.find((entry) => isProperty(entry, 'reason'));
  const value = property && ts.isPropertyAssignment(property) && property.initializer;
  return value && ts.isStringLiteral(value) ? value.text : undefined;
}

function readName(file: string, property: ts.Node): string {
  const value = ts.isPropertyAssignment(property) && property.initializer;
  const words: string[] = [];
  for (const element of value && ts.isArrayLiteralExpression(value) ? value.elements : []) {
    if (!ts.isStringLiteral(element) || !/^[a-z][a-z-]*$/.test(element.text)) break;
    words.push(element.text);
  }
  if (words.length === 0) throw new Error(`${file}: write ${property.getText()} as an array that starts with its name`);
  return words.join(' ');
}
