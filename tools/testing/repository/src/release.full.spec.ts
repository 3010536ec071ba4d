/** Checks that a release would set every package's version and add a changelog entry. */
import { spawnSync } from 'node:child_process';
import { root, readText, trackedFiles } from './tree';

it('previews a release without changing any files', () => {
  const manifests = trackedFiles('libs/*/package.json', 'apps/cli/package.json');
  const files = [
    ...manifests,
    'package.json',
    'CHANGELOG.md',
    'deploy/helm/secagg/Chart.yaml',
    'deploy/kubernetes/sidecar-patch.yaml',
  ];
  const before = files.map(readText);
  const { status, stdout, stderr } = spawnSync('npm', ['run', 'release', '--', '99.0.0', '--dry-run'], {
    cwd: root,
    encoding: 'utf8',
    env: { ...process.env, NX_DAEMON: 'false', NX_NO_CLOUD: 'true', FORCE_COLOR: '0' },
  });
  expect([status, status === 0 ? '' : stdout + stderr]).toEqual([0, '']);
  for (const path of manifests) expect(stdout).toContain(`New version 99.0.0 written to manifest: ${path}`);
  expect(stdout).toContain('\n## 99.0.0 (');
  expect(files.map(readText)).toEqual(before);
});
