/**
 * Bundles a tool that uses the workspace's dependencies and therefore needs no generated package.json:
 *
 *   node tools/build/bundle-tool.mjs ENTRY_POINT DIRECTORY
 *
 * This is several times faster than starting the `@nx/esbuild` executor.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { TOOL_BUNDLE } from './node-bundle.mjs';

const [entryPoint, outdir] = process.argv.slice(2);
rmSync(outdir, { recursive: true, force: true });
await build({ ...TOOL_BUNDLE, entryPoints: [entryPoint], outdir, sourcemap: true });
writeFileSync(join(outdir, 'package.json'), '{ "type": "module" }\n');
