/** Bundles a library's type declarations into one file. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Extractor, ExtractorConfig, ExtractorLogLevel } from '@microsoft/api-extractor';
import { root } from '../../declarations.mjs';

/**
 * Exposes the published libraries as packages, so that they remain imports while all other declarations are inlined.
 */
export function asPackages(directory, libraries, declarations) {
  for (const name of libraries) {
    const place = join(directory, 'node_modules/@secagg', name);
    mkdirSync(place, { recursive: true });
    writeFileSync(join(place, 'package.json'), JSON.stringify({ name: `@secagg/${name}`, version: '0.0.0' }));
    writeFileSync(join(place, 'index.d.ts'), `export * from ${JSON.stringify(declarations(name).slice(0, -5))};\n`);
  }
}

export function rollUpTypes(entry, out) {
  const directory = dirname(dirname(dirname(dirname(entry))));
  const config = ExtractorConfig.prepare({
    configObjectFullPath: join(directory, 'api-extractor.json'),
    packageJsonFullPath: join(root, 'package.json'),
    configObject: {
      projectFolder: directory,
      mainEntryPointFilePath: entry,
      newlineKind: 'lf',
      compiler: {
        overrideTsconfig: {
          compilerOptions: {
            target: 'es2022',
            module: 'esnext',
            moduleResolution: 'bundler',
            strict: true,
            skipLibCheck: true,
            types: ['node'],
            typeRoots: [join(root, 'node_modules/@types')],
            paths: {
              '@secagg/journal': [join(directory, 'libs/journal/src/index.d.ts')],
              '@secagg/*/internal': [join(directory, 'libs/*/src/internal.d.ts')],
            },
          },
          files: [entry],
        },
      },
      apiReport: { enabled: false },
      docModel: { enabled: false },
      tsdocMetadata: { enabled: false },
      dtsRollup: { enabled: true, untrimmedFilePath: out },
      messages: {
        compilerMessageReporting: { default: { logLevel: 'error' } },
        extractorMessageReporting: { default: { logLevel: 'none' } },
        tsdocMessageReporting: { default: { logLevel: 'none' } },
      },
    },
  });
  const { succeeded } = Extractor.invoke(config, {
    localBuild: true,
    messageCallback: (message) => {
      if (message.logLevel !== ExtractorLogLevel.Error) message.handled = true;
    },
  });
  if (!succeeded) throw new Error(`failed to bundle the type declarations of ${entry}`);
}
