/** Bundles a library's type declarations into one file. */
import { cpSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { configureExtractor, runExtractor } from '../../extractor.mjs';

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

export function rollUpTypes(entry, out) {
  const directory = dirname(dirname(dirname(dirname(entry))));
  const config = configureExtractor(directory, entry, ['journal'], {
    dtsRollup: { enabled: true, untrimmedFilePath: out },
  });
  const { succeeded } = runExtractor(config, { localBuild: true });
  if (!succeeded) throw new Error(`failed to bundle the type declarations of ${entry}`);
}
