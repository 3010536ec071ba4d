/**
 * Prepares a release in the working tree, for example `npm run release -- 0.5.0`. It sets the version of every package
 * with `nx release` and moves the unreleased changelog entries under the new version. It does not commit, tag or
 * publish.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { scriptCommand } from './command.mjs';
import { root } from './declarations.mjs';
import { getNpmCommand } from './npm.mjs';

const command = scriptCommand(
  'release',
  'Sets the version of every package and dates the changelog. Does not commit or publish.',
)
  .argument('<version>', 'a version such as 0.2.0, or major, minor or patch')
  .option('--dry-run', 'print the changes without applying them', false)
  .parse();
const [specifier] = command.args;
const { dryRun } = command.opts();

// Import lazily, because loading this module starts Nx.
const { releaseVersion } = await import('nx/release/index.js');
const { workspaceVersion: version } = await releaseVersion({
  specifier,
  dryRun,
  firstRelease: true,
  gitCommit: false,
  gitTag: false,
  stageChanges: false,
});
if (!version) throw new Error(`cannot determine a version from ${specifier}`);

const changelog = read('CHANGELOG.md');
const [, heading, entries] = /^(## .*unreleased.*)\n+([^]*?)\n+(?=## |$(?![^]))/im.exec(changelog) ?? [];
if (!entries) throw new Error('CHANGELOG.md has no entries in an unreleased section');
const title = `## ${version} (${new Date().toISOString().slice(0, 10)})`;
write('CHANGELOG.md', changelog.replace(`${heading}\n`, `## Unreleased\n\n${title}\n`));
write('package.json', read('package.json').replace(/^( {2}"version": ").*"/m, `$1${version}"`));
// The lock file has the version of each library.
if (!dryRun)
  execFileSync(...getNpmCommand(['install', '--package-lock-only', '--offline', '--no-audit']), { cwd: root });
const chart = 'deploy/helm/secagg/Chart.yaml';
write(chart, read(chart).replace(/^(version|appVersion): .*$/gm, `$1: ${version}`));
const patch = 'deploy/kubernetes/sidecar-patch.yaml';
write(patch, read(patch).replace(/(image: \S+\/router-node):.*/, `$1:${version}`));
console.log(`\n${title}\n\n${entries}`);

function read(path) {
  return readFileSync(join(root, path), 'utf8');
}

function write(path, text) {
  console.log(`${dryRun ? 'would change' : 'changed'} ${path}`);
  if (!dryRun) writeFileSync(join(root, path), text);
}
