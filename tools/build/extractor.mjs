/** Runs API Extractor on the declarations that declarations.mjs emits, for API reports and packages. */
import { join } from 'node:path';
import { Extractor, ExtractorConfig, ExtractorLogLevel } from '@microsoft/api-extractor';
import { root } from './declarations.mjs';
import { bundledLibraries, libraries as published, locateLibrary } from './published-libraries.cjs';

/**
 * @param directory contains the declarations
 * @param libraries the libraries that are resolved in `directory` instead of as packages
 * @param outputs the `apiReport` or `dtsRollup` section of the configuration
 */
export function configureExtractor(directory, entryPoint, libraries, outputs) {
  const locate = (name, module) => [join(directory, locateLibrary(name), `src/${module}.d.ts`)];
  const compilerOptions = {
    target: 'es2022',
    module: 'esnext',
    moduleResolution: 'bundler',
    strict: true,
    skipLibCheck: true,
    types: ['node'],
    typeRoots: [join(root, 'node_modules/@types')],
    paths: {
      ...Object.fromEntries(libraries.map((name) => [`@secagg/${name}`, locate(name, 'index')])),
      ...Object.fromEntries(published.map((name) => [`@secagg/${name}/internal/*`, locate(name, '*')])),
      ...Object.fromEntries(bundledLibraries.map((name) => [`@secagg/${name}/*`, locate(name, '*')])),
    },
  };
  return ExtractorConfig.prepare({
    configObjectFullPath: join(directory, 'api-extractor.json'),
    packageJsonFullPath: join(root, 'package.json'),
    configObject: {
      projectFolder: directory,
      mainEntryPointFilePath: entryPoint,
      newlineKind: 'lf',
      compiler: { overrideTsconfig: { compilerOptions, files: [entryPoint] } },
      apiReport: { enabled: false },
      docModel: { enabled: false },
      dtsRollup: { enabled: false },
      tsdocMetadata: { enabled: false },
      messages: {
        compilerMessageReporting: { default: { logLevel: 'error' } },
        extractorMessageReporting: { default: { logLevel: 'none' } },
        tsdocMessageReporting: { default: { logLevel: 'none' } },
      },
      ...outputs,
    },
  });
}

/** Prints only errors. */
export const runExtractor = (config, options) =>
  Extractor.invoke(config, {
    ...options,
    messageCallback: (message) => {
      if (message.logLevel !== ExtractorLogLevel.Error) message.handled = true;
    },
  });
