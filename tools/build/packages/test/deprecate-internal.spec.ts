import ts from 'typescript';

const { deprecateInternal } = jest.requireActual<{ deprecateInternal: (text: string, documented: string[]) => string }>(
  '../src/deprecate-internal.cjs',
);

const DECLARATIONS = `/** Adds. */
export declare function add(): void;
export declare const bare: number;
declare const close_2: number;
export { close_2 as close }
export declare class Documented {}
export { }`;
const rewritten = deprecateInternal(DECLARATIONS, ['Documented']);

it('moves the documented declarations to the top, and retains comments', () => {
  expect(rewritten).toMatch(/^\s*export declare class Documented.*Adds\./s);
});

it('makes an editor suggest the documented names first', () => {
  const files: Record<string, string> = { '/library.d.ts': rewritten, '/main.ts': "import {  } from './library';" };
  const service = ts.createLanguageService({
    getCompilationSettings: () => ({ noLib: true }),
    getScriptFileNames: () => Object.keys(files),
    getScriptVersion: () => '1',
    getScriptSnapshot: (file) => ts.ScriptSnapshot.fromString(files[file] ?? ''),
    getCurrentDirectory: () => '/',
    getDefaultLibFileName: () => '',
    readFile: (file) => files[file],
    fileExists: (file) => file in files,
  });
  const entries = service.getCompletionsAtPosition('/main.ts', 'import { '.length, {})?.entries ?? [];
  const names = entries.map(({ name }) => name).filter((name) => name !== 'type');
  expect(names).toEqual(['Documented', 'add', 'bare', 'close']);
});
