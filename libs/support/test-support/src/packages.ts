import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Lists the packages from the registry, for esbuild's option `external`. Its option `packages: 'external'` would also
 * exclude the workspace's libraries, which must be compiled.
 */
export function listRegistryPackages(workspace: string): string[] {
  const manifest = JSON.parse(readFileSync(join(workspace, 'package.json'), 'utf8')) as Record<string, object>;
  return Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies, ...manifest.devDependencies });
}
