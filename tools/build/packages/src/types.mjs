/** Bundles a library's type declarations into one file. */
import { cpSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { CompilerState } from '@microsoft/api-extractor';
import { configureExtractor, runExtractor } from '../../extractor.mjs';
import { bundledLibraries } from '../../published-libraries.cjs';

/**
 * Exposes the published libraries as packages, so that they remain imports while all other declarations are inlined.
 */
export function asPackages(directory, libraries, declarations) {
  for (const name of libraries) {
    const place = join(directory, 'node_modules/@secagg', name);
    // API Extractor needs a copy, because an inlined internal type can refer to a type that is also imported.
    cpSync(dirname(declarations(name)), place, { recursive: true });
    writeFileSync(join(place, 'package.json'), JSON.stringify({ name: `@secagg/${name}`, version: '0.0.0' }));
  }
}

/**
 * Returns a function that writes the declarations of one of the named libraries to a file. The libraries share one
 * compiler, so that the declarations of their dependencies are parsed only once.
 */
export function createTypeBundler(directory, names, declarations) {
  const configure = (name, outputs) => configureExtractor(directory, declarations(name), bundledLibraries, outputs);
  const compilerState = CompilerState.create(configure(names[0]), { additionalEntryPoints: names.map(declarations) });
  return (name, file) => {
    const config = configure(name, { dtsRollup: { enabled: true, untrimmedFilePath: file } });
    const { succeeded } = runExtractor(config, { compilerState, localBuild: true });
    if (!succeeded) throw new Error(`failed to bundle the type declarations of ${name}`);
  };
}
