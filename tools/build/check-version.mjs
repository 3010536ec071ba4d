/**
 * Prints the version of the workspace in the current directory, for the release workflow. Exits with status 1 if a
 * published package or the chart has another version, or if GITHUB_REF names a tag other than `vVERSION`.
 */
import { readFileSync } from 'node:fs';
import { libraries, locateLibrary } from './published-libraries.cjs';

const CHART = 'deploy/helm/secagg/Chart.yaml';
const readVersion = (path) => JSON.parse(readFileSync(path, 'utf8')).version;
const readChartField = (field) => new RegExp(`^${field}: (.*)$`, 'm').exec(readFileSync(CHART, 'utf8'))?.[1];

function check(source, expected, actual) {
  if (actual === expected) return;
  console.error(`${source} does not match package.json: expected ${expected}, got ${actual}; use npm run release`);
  process.exitCode = 1;
}

const version = readVersion('package.json');
// The clients send the version of `coordinator-api` in their User-Agent header.
for (const directory of ['apps/cli', ...[...libraries, 'coordinator-api'].map(locateLibrary)])
  check(`${directory}/package.json`, version, readVersion(`${directory}/package.json`));
for (const field of ['version', 'appVersion']) check(`${field} in ${CHART}`, version, readChartField(field));
const tag = /^refs\/tags\/(.*)/.exec(process.env.GITHUB_REF ?? '')?.[1];
if (tag !== undefined) check('the tag', `v${version}`, tag);
console.log(version);
