import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Makes this process appear to be started by npx in `project`, until the mocks are restored. */
export function mockNpx(project: string): void {
  const main = join(project, 'node_modules/secagg/dist/tools/cli/main.js');
  for (const file of [main, join(project, 'node_modules/.bin/secagg')]) {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, '');
  }
  jest.replaceProperty(process, 'env', { ...process.env, npm_lifecycle_event: 'npx' });
  jest.replaceProperty(process, 'argv', [process.execPath, main]);
  jest.spyOn(process, 'cwd').mockReturnValue(project);
}
