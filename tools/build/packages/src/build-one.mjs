/**
 * Builds one published library into dist/packages, with its type declarations. `nx build LIBRARY` runs this script.
 * Nx does not cache the result, because it also depends on what the library's dependents import.
 */
import { libraries } from '../../published-libraries.cjs';
import { buildWithTypes } from './library.mjs';

const name = process.argv[2];
if (!libraries.includes(name)) throw new Error(`unknown library ${name}: expected one of ${libraries.join(', ')}`);
await buildWithTypes([name]);
