/**
 * Maintains the API reports in libs/<name>/secagg-<name>.api.md, which list each library's exports so that API changes
 * show up in review. `npm run lint` checks the reports and `npm run api` regenerates them.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { CompilerState, Extractor, ExtractorConfig, ExtractorLogLevel } from '@microsoft/api-extractor';
import { declare, root } from './declarations.mjs';

const libraries = [
  'schema',
  'crypto',
  'dp-noise',
  'journal',
  'protocol',
  'metrics',
  'priors',
  'routing',
  'tasks',
  'client',
  'ai-sdk',
];
const types = join(root, 'tmp/api');
const getEntryPoint = (name) => join(types, 'libs', name, 'src/index.d.ts');

function configure(name) {
  const reportFolder = join(root, 'libs', name);
  return ExtractorConfig.prepare({
    configObjectFullPath: join(root, `libs/${name}/api-extractor.json`),
    packageJsonFullPath: join(root, 'package.json'),
    configObject: {
      projectFolder: root,
      mainEntryPointFilePath: getEntryPoint(name),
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
            paths: {
              ...Object.fromEntries(libraries.map((library) => [`@secagg/${library}`, [getEntryPoint(library)]])),
              '@secagg/*/internal': [join(types, 'libs/*/src/internal.d.ts')],
            },
          },
          include: [join(types, 'libs')],
        },
      },
      apiReport: {
        enabled: true,
        reportFileName: `secagg-${name}`,
        reportFolder,
        reportTempFolder: join(types, 'reports', name),
        includeForgottenExports: false,
      },
      docModel: { enabled: false },
      dtsRollup: { enabled: false },
      tsdocMetadata: { enabled: false },
      messages: {
        compilerMessageReporting: { default: { logLevel: 'error' } },
        extractorMessageReporting: { default: { logLevel: 'none' } },
        tsdocMessageReporting: { default: { logLevel: 'none' } },
      },
    },
  });
}

/**
 * Checks a library's report, or regenerates it if `update` is set.
 * @returns whether the report is now up to date
 */
function report(name, compilerState, update) {
  const { apiReportChanged, succeeded } = Extractor.invoke(configure(name), {
    compilerState,
    localBuild: update,
    showVerboseMessages: false,
    messageCallback: (message) => {
      if (message.logLevel !== ExtractorLogLevel.Error) message.handled = true;
    },
  });
  return update ? succeeded : succeeded && !apiReportChanged;
}

const { update } = new Command('api-report')
  .description("Compares the libraries' exports with their API reports, and exits with status 1 if they differ.")
  .option('--update', 'regenerate the reports', false)
  .allowExcessArguments(false)
  .showHelpAfterError('(run with --help for usage)')
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .parse()
  .opts();
declare(types, libraries);
// Share one compiler between the libraries, so that their declarations are parsed and checked only once.
const compilerState = CompilerState.create(configure(libraries[0]), {
  additionalEntryPoints: libraries.map(getEntryPoint),
});
const changed = libraries.filter((name) => !report(name, compilerState, update));
rmSync(types, { recursive: true, force: true });
if (changed.length > 0) {
  console.error(
    `The public API of ${changed.join(', ')} has changed. ` +
      'Review the change, run `npm run api` and commit the reports.',
  );
  process.exitCode = 1;
}
