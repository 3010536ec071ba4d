import { globSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Loads every module of a published library into the current spec, and returns all exported values. */
export function listExportedValues(library: string): unknown[] {
  const directory = dirname(require.resolve(`@secagg/${library}`));
  return globSync('**/*.ts', { cwd: directory, exclude: ['**/*.spec.ts'] }).flatMap((file) =>
    Object.values(jest.requireActual<Record<string, unknown>>(join(directory, file))),
  );
}
