/** Builds a tarball for every published package. Run it with `npm run pack -- --out DIR`. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { scriptCommand } from '../../command.mjs';
import { root } from '../../declarations.mjs';
import { getNpmCommand } from '../../npm.mjs';
import { checkTarball } from './check.mjs';
import { libraries } from '../../published-libraries.cjs';
import { buildWithTypes } from './library.mjs';

const { out } = scriptCommand('pack', 'Writes one tarball for each published package.')
  .option('--out <dir>', 'output directory', 'dist/tarballs')
  .parse()
  .opts();

await buildWithTypes(libraries);
mkdirSync(out, { recursive: true });
// `npm run pack` has already built the programs of the root package.
const programs = execFileSync(process.execPath, [join(import.meta.dirname, 'pack-programs.mjs'), out], {
  encoding: 'utf8',
});
const directories = libraries.map((name) => join(root, 'dist/packages', name));
const args = ['pack', ...directories, '--silent', '--ignore-scripts', '--pack-destination', resolve(out)];
const names = (programs + execFileSync(...getNpmCommand(args), { cwd: root, encoding: 'utf8' })).trim().split('\n');
for (const name of names) {
  const tarball = join(out, name);
  console.log(tarball);
  for (const problem of await checkTarball(tarball)) {
    console.error(`${name}: ${problem}`);
    process.exitCode = 1;
  }
}

const stale = readdirSync(out).filter((name) => /^secagg-.*\.tgz$/.test(name) && !names.includes(name));
if (stale.length > 0)
  console.log(`warning: *.tgz would also install other versions; remove these files from ${out}: ${stale.join(' ')}`);
