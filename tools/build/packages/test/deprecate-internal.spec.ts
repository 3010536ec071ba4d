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

describe('if a documented function refers to other exports', () => {
  const declarations = `export declare function audit(plan: Plan): Promise<Round>;
export declare interface Plan extends Layout {}
export declare interface Layout { phase: typeof phases[number] }
export declare const phases: Phase[];
export declare type Phase = string;
export declare type Round = { previous: Round; details: Unexported };
declare interface Unexported { fleet: Fleet_2 }
declare class Fleet_2 {
  protected state: ProtectedState;
  /** @internal */
  secret: InternalState;
}
export { Fleet_2 as Fleet }
export declare interface ProtectedState {}
export declare interface InternalState {}
export declare function helper(): HelperResult;
export declare interface HelperResult {}`;

  it('deprecates only values, and types that an application cannot reach', () => {
    const tagged = deprecateInternal(declarations, ['audit']).matchAll(/@deprecated.*?declare \w+ (\w+)/gs);
    expect([...tagged].map(([, name]) => name)).toEqual([
      'phases',
      'ProtectedState',
      'InternalState',
      'helper',
      'HelperResult',
    ]);
  });
});
