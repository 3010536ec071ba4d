/**
 * Maintains each library's API report, secagg-NAME.api.md, which lists its exports so that API changes show up in
 * review. `npm run lint` checks the reports and `npm run api` regenerates them.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { CompilerState } from '@microsoft/api-extractor';
import { scriptCommand } from './command.mjs';
import { declare, root } from './declarations.mjs';
import { configureExtractor, runExtractor } from './extractor.mjs';
import { bundledLibraries, libraries as published, locateLibrary } from './published-libraries.cjs';

const libraries = [...published, ...bundledLibraries];
/** The journal is not published, but its types are part of the protocol library's API. */
const reported = [...published, 'journal'];
const types = join(root, 'tmp/api');

const configure = (name) =>
  configureExtractor(types, getEntryPoint(name), libraries, {
    apiReport: {
      enabled: true,
      reportFileName: `secagg-${name}`,
      reportFolder: join(root, locateLibrary(name)),
      reportTempFolder: join(types, 'reports', name),
      includeForgottenExports: false,
    },
  });

/**
 * Checks a library's report, or regenerates it if `update` is set.
 * @returns whether the report is now up to date
 */
function report(name, compilerState, update) {
  const { apiReportChanged, succeeded } = runExtractor(configure(name), { compilerState, localBuild: update });
  return update ? succeeded : succeeded && !apiReportChanged;
}

const { update } = scriptCommand(
  'api-report',
  "Compares the libraries' exports with their API reports, and exits with status 1 if they differ.",
)
  .option('--update', 'regenerate the reports', false)
  .parse()
  .opts();
const getEntryPoint = declare(types, libraries);
// Share one compiler between the libraries, so that their declarations are parsed and checked only once.
const compilerState = CompilerState.create(configure(libraries[0]), {
  additionalEntryPoints: reported.map(getEntryPoint),
});
const changed = reported.filter((name) => !report(name, compilerState, update));
rmSync(types, { recursive: true, force: true });
if (changed.length > 0) {
  console.error(
    `The public API of ${changed.join(', ')} has changed. ` +
      'Review the change, run `npm run api` and commit the reports.',
  );
  process.exitCode = 1;
}
