/** The tests that `secagg` must pass, whether it was installed from git or from a tarball. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { workspace } from './examples';
import { run, SMALL_DEMO } from './installed-package';

export function testInstalledPrograms(getProject: () => string): void {
  it('installs all programs', () => {
    const paths = readdirSync(join(getProject(), 'node_modules/secagg'), { recursive: true, encoding: 'utf8' });
    expect(paths.filter((path) => /^dist\/.*\/main\.js$/.test(path)).sort()).toEqual([
      'dist/apps/coordinator/main.js',
      'dist/apps/parent/main.js',
      'dist/apps/router-node/main.js',
      'dist/tools/cli/main.js',
      'dist/tools/demo/main.js',
    ]);
  });

  it.each(['coordinator', 'router-node', 'parent'])('prints the usage of the %s', async (service) => {
    expect(await run(getProject(), 'npx', 'secagg', service, '--help')).toContain(`Usage: ${service}`);
  });

  it('writes the LiteLLM hook', async () => {
    await run(getProject(), 'npx', 'secagg', 'litellm', 'init');
    const hook = readFileSync(join(workspace, 'deploy/litellm/secagg_router.py'), 'utf8');
    expect(readFileSync(join(getProject(), 'secagg_router.py'), 'utf8')).toBe(hook);
  });

  it('contains the files that the guides deploy', () => {
    const units = readdirSync(join(workspace, 'deploy/systemd')).map((name) => `systemd/${name}`);
    const files = [...units, 'nginx/secagg.conf', 'prometheus/rules.yml', 'grafana/secagg.json'];
    expect(files.filter((file) => !existsSync(join(getProject(), 'node_modules/secagg/deploy', file)))).toEqual([]);
  });

  it('runs an audited round', async () => {
    expect(await run(getProject(), 'npx', 'secagg', ...SMALL_DEMO)).toContain('audit: VERIFIED');
  });
}
