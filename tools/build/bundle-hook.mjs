/**
 * Generates deploy/litellm/secagg_router.py from the package deploy/litellm/secagg_hook:
 *
 *   node tools/build/bundle-hook.mjs [--check] [DIRECTORY]
 *
 * The modules are concatenated in import order and share one namespace, so their top-level names must be distinct.
 * A module imports from another with `from .module import name`. With `--check`, the command fails if the file is stale.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

const COMMAND = 'node tools/build/bundle-hook.mjs';
const DOCSTRING = /^"""([^]*?)"""\n/;
const IMPORT = /^(?:import (\S+)|from (\S+) import (\([^)]*\)|.+))\n/gm;
const NESTED_IMPORT = /^ +from \./m;
const DEFINITION = /^(?:(?:async def|def|class) (\w+)|(\w+)(?=:| =))/gm;

const { values, positionals } = parseArgs({ options: { check: { type: 'boolean' } }, allowPositionals: true });
const [directory = fileURLToPath(new URL('../../deploy/litellm', import.meta.url))] = positionals;
const readModule = (name) => readFileSync(join(directory, 'secagg_hook', `${name}.py`), 'utf8');

const visited = new Set();
const sections = [];
/** Maps each top-level name to the module or import statement that defines it. */
const origins = new Map();

function define(name, origin) {
  if ((origins.get(name) ?? origin) !== origin)
    throw new Error(`${name} is defined by both "${origins.get(name)}" and "${origin}": rename one of them`);
  origins.set(name, origin);
}

function addModule(module, importers = []) {
  if (importers.includes(module)) throw new Error(`import cycle: ${[...importers, module].join(' -> ')}`);
  if (visited.has(module)) return;
  visited.add(module);
  const source = readModule(module);
  if (NESTED_IMPORT.test(source)) throw new Error(`${module}.py must import other modules at its top level`);
  for (const [, whole, from, list] of source.matchAll(IMPORT)) {
    if (whole) define(whole, `import ${whole}`);
    else if (list.includes(' as ') || from === '.') throw new Error(`${module}.py must import names unchanged`);
    else if (from.startsWith('.')) addModule(from.slice(1), [...importers, module]);
    else for (const name of list.match(/\w+/g)) define(name, `from ${from} import ${name}`);
  }
  const code = source.replace(DOCSTRING, '').replace(IMPORT, '').trim();
  for (const match of code.replace(/"""[^]*?"""/g, '').matchAll(DEFINITION)) define(match[1] ?? match[2], module);
  const comment = `${module}.py: ${DOCSTRING.exec(source)[1].trim()}`.replace(/^/gm, '# ').replace(/ $/gm, '');
  sections.push(`# ${'-'.repeat(118)}\n${comment}\n\n${code}\n`);
}

addModule('callback');
// `from __future__` sorts first, as Python requires.
const imports = [...origins.values()].filter((origin) => origin.includes('import ')).sort();
const bundle = [
  `# Generated from deploy/litellm/secagg_hook by \`${COMMAND}\`. Do not edit.\n${readModule('__init__')}`,
  `${imports.join('\n')}\n`,
  ...sections,
].join('\n\n');

const target = join(directory, 'secagg_router.py');
if (!values.check) writeFileSync(target, bundle);
else if (!existsSync(target) || readFileSync(target, 'utf8') !== bundle) {
  console.error(`secagg_router.py is out of date: run \`${COMMAND}\``);
  process.exitCode = 1;
}
