/** Builds one published library into dist/packages, with its type declarations. `nx build LIBRARY` runs this script. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { declare, root } from '../../declarations.mjs';
import { buildLibrary, libraries } from './library.mjs';
import { asPackages } from './types.mjs';

const name = process.argv[2];
if (!libraries.includes(name)) throw new Error(`unknown library ${name}: expected one of ${libraries.join(', ')}`);

const types = join(root, `tmp/types-${name}`);
const declarations = declare(types, libraries);
asPackages(types, libraries, declarations);
await buildLibrary(name, join(root, 'dist/packages', name), declarations);
rmSync(types, { recursive: true, force: true });
