/** Ships the licences of the packages that a bundle contains. */
const { cpSync, readdirSync } = require('node:fs');
const { join } = require('node:path');

/**
 * Copies each bundled package's licence and notices to `licenses/NAME` in `directory`.
 * @param {import('esbuild').Metafile} metafile of a build whose working directory is the workspace
 * @throws Error if a package has no licence file
 */
function copyLicences(metafile, directory) {
  const inputs = Object.values(metafile.outputs).flatMap((output) => Object.keys(output.inputs));
  const packages = new Set(inputs.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []));
  for (const path of packages) {
    const source = join(__dirname, '../..', path);
    const target = join(directory, 'licenses', path.split('node_modules/').at(-1));
    const files = readdirSync(source).filter((name) => /^(licen[cs]e|notice)/i.test(name));
    if (files.length === 0) throw new Error(`cannot bundle ${path}, because it has no licence file`);
    for (const name of files) cpSync(join(source, name), join(target, name));
  }
}

module.exports = { copyLicences };
