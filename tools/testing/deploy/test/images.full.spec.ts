/** Builds every image in deploy/docker/Dockerfile, and runs the fleet in deploy/compose until it publishes a round. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { createClusterHash } from '@secagg/schema';
import { eventually } from '@secagg/test-support/wait';
import { findExecutable, run, workspace } from '../src/files';
import { getImageEnvironment } from '../src/image-environment';
import { createBaseImage } from './support/base-image';
import { Buildah } from './support/buildah';
import { ComposeProject } from './support/compose-project';

/** Describes what this machine lacks. Root is not enough, because a container usually denies namespaces and mounts. */
function findMissingRequirement(): string | undefined {
  const programs = ['buildah', 'debootstrap', 'ip', 'unshare'].filter((name) => findExecutable(name) === undefined);
  if (programs.length > 0) return programs.join(', ');
  if (process.getuid?.() !== 0) return 'root privileges';
  const probe = `mount -t tmpfs probe /var/tmp && "${findExecutable('ip')}" link set lo up`;
  const { status, output } = run('unshare', ['--mount', '--net', 'sh', '-c', probe]);
  return status === 0 ? undefined : `CAP_SYS_ADMIN and CAP_NET_ADMIN for mounts and namespaces (${output.trim()})`;
}

const missing = findMissingRequirement();
if (missing !== undefined) {
  const reason = `testing the container images needs ${missing}`;
  if (process.env.TEST_REQUIRE_IMAGES) throw new Error(`TEST_REQUIRE_IMAGES is set, but ${reason}`);
  process.stderr.write(`SKIPPED: ${reason}\n`);
}

const SERVICE_IMAGES = ['coordinator', 'router-node', 'parent'] as const;
const IMAGES = [...SERVICE_IMAGES, 'secagg'];
const manifest = JSON.parse(readFileSync(join(workspace, 'package.json'), 'utf8')) as Record<string, string>;
const NODES = ['router-0', 'router-1', 'router-2', 'router-3'];

jest.setTimeout(1_500_000);

(missing === undefined ? describe : describe.skip)('the container images', () => {
  let buildah: Buildah;
  beforeAll(async () => {
    buildah = new Buildah();
    await buildah.buildImages(await createBaseImage(buildah), IMAGES);
  });
  afterAll(() => buildah.remove());

  it.each(SERVICE_IMAGES)('sets the user, environment and health check of the %s', async (name) => {
    const variables = Object.entries(getImageEnvironment(name)).map((entry) => entry.join('='));
    const { User, Env, Healthcheck } = await buildah.inspect(`secagg/${name}`);
    expect(User).toBe('10001:10001');
    expect(Env.filter((variable) => !variable.startsWith('PATH=')).sort()).toEqual(variables.sort());
    expect(Healthcheck?.Test.join(' ')).toContain('/healthz');
  });

  it.each([
    ['parent', ['--help'], 'Usage: parent'],
    ['secagg', ['litellm', 'init', '/tmp'], 'Wrote /tmp/secagg_router.py'],
  ])('runs the entry point of the %s image', async (name, args, output) => {
    const { Entrypoint } = await buildah.inspect(`secagg/${name}`);
    const { container } = await buildah.createContainer(`secagg/${name}`);
    expect(await buildah.run('run', '--isolation', 'chroot', container, '--', ...Entrypoint, ...args)).toContain(
      output,
    );
  });

  it.each(IMAGES)('has secagg on the PATH of the %s image', async (name) => {
    const { container } = await buildah.createContainer(`secagg/${name}`);
    const output = await buildah.run('run', '--isolation', 'chroot', container, '--', 'secagg', '--version');
    expect(output).toContain(manifest.version);
  });

  it.each(IMAGES)('labels the %s image', async (name) => {
    expect((await buildah.inspect(`secagg/${name}`)).Labels).toMatchObject({
      'org.opencontainers.image.title': expect.stringContaining('Secagg') as unknown,
      'org.opencontainers.image.licenses': manifest.license,
    });
  });

  it('contains the licence', async () => {
    const { root } = await buildah.createContainer('secagg/secagg');
    expect(readFileSync(join(root, 'app/LICENSE'), 'utf8')).toBe(readFileSync(join(workspace, 'LICENSE'), 'utf8'));
  });

  it('contains only the native binaries that it loads', async () => {
    const { root } = await buildah.createContainer('secagg/secagg');
    const files = readdirSync(join(root, 'app/node_modules'), { recursive: true, encoding: 'utf8' });
    expect(files.filter((path) => /\.(node|bare)$/.test(path)).sort()).toEqual([
      `sodium-native/prebuilds/linux-${process.arch}/sodium-native.node`,
    ]);
  });

  it('leaves no build secret in the build stage', async () => {
    const { root } = await buildah.createContainer('secagg/build');
    // Buildah can leave an empty mount point.
    const paths = ['root/.npmrc', 'run/secrets/ca'].map((path) => join(root, path));
    expect(paths.filter((path) => existsSync(path) && readFileSync(path).length > 0)).toEqual([]);
  });

  it('contains no development dependencies', async () => {
    const { root } = await buildah.createContainer('secagg/secagg');
    const { packages } = JSON.parse(readFileSync(join(workspace, 'package-lock.json'), 'utf8')) as {
      packages: Record<string, { dev?: boolean; devOptional?: boolean }>;
    };
    const installed = Object.keys(packages).filter((path) => existsSync(join(root, 'app', path)));
    expect(installed).toContain('node_modules/express');
    expect(installed.filter((path) => packages[path].dev || packages[path].devOptional)).toEqual([]);
    expect(
      readdirSync(join(root, 'app/node_modules'), { recursive: true }).filter((path) => /^@secagg./.test(String(path))),
    ).toEqual([]);
  });

  it('lets a user that the platform chooses write to the data directory', async () => {
    const { container } = await buildah.createContainer('secagg/secagg');
    const command = ['node', '/app/main.js', 'litellm', 'init', '/var/lib/secagg'];
    expect(
      await buildah.run('run', '--isolation', 'chroot', '--user', '54321:0', container, '--', ...command),
    ).toContain('Wrote');
  });

  describe('in the Compose fleet', () => {
    let project: ComposeProject;
    let coordinator: ServiceProcess;
    beforeAll(async () => {
      project = new ComposeProject(buildah);
      await project.create(['fleet', 'maintainer', ...NODES, 'traffic', 'coordinator']);
      // Start the services in the order of `depends_on`.
      const fleet = project.start('fleet');
      if ((await fleet.ended).code !== 0) throw new Error(`the fleet service failed:\n${fleet.readLogTail()}`);
      coordinator = project.start('coordinator');
      await Promise.all(NODES.map((name) => project.start(name).port));
      const traffic = project.start('traffic');
      await eventually('the first requests', () => traffic.readLogTail().includes('enough requests'), 600_000);
      project.start('maintainer');
    });
    afterAll(() => project.remove());

    it.each(['coordinator', 'router-0'])('passes the health check of %s', async (name) => {
      await expect(project.checkHealth(name)).resolves.toBe('');
    });

    it('lets a service write only to its data directory', async () => {
      const script = 'id -u; find / /var/lib/secagg /etc/secagg -xdev -type d -writable -prune 2>/dev/null | sort -u';
      expect((await project.exec('router-0', 'sh', '-c', script)).split('\n')).toEqual(['10001', '/var/lib/secagg']);
    });

    it('loads native libsodium', async () => {
      await expect(project.exec('router-0', 'node', '-e', 'require("sodium-native")')).resolves.toBe('');
    });

    it('serves the dashboard', async () => {
      const script = 'fetch("http://coordinator:8400/dashboard/").then(({ status }) => console.log(status))';
      expect(await project.exec('fleet', 'node', '-e', script)).toBe('200');
    });

    it('publishes a round that the CLI image verifies', async () => {
      const getResult = () =>
        project.exec(
          'fleet',
          ...['env', 'SECAGG_FLEET_DIR=/var/lib/secagg'],
          ...['node', '/app/main.js', 'round', 'result', 'http://coordinator:8400', '--wait-s', '600'],
          ...['--cluster', createClusterHash('trial', 'trial')],
        );
      // On a busy machine, nodes can miss a round's deadline. The coordinator then starts another round.
      const ignoreAbort = (error: Error): string => {
        if (!error.message.includes('was aborted: insufficient_participants')) throw error;
        return '';
      };
      let result = '';
      await eventually(
        'a published round',
        async () => (result = await getResult().catch(ignoreAbort)) !== '',
        600_000,
      );
      const { participants, details } = JSON.parse(result) as { participants: string[]; details: object };
      expect(NODES).toEqual(expect.arrayContaining(participants));
      expect(participants.length).toBeGreaterThanOrEqual(3);
      expect(details).toHaveProperty(['large:writing']);
    });

    it.each(['maintainer', 'router-0'])('runs secagg status without a URL in %s', async (name) => {
      // Status 2 means that the service responded and needs attention, as it can after a missed round.
      expect(await project.exec(name, 'sh', '-c', 'secagg status --json 2>&1 || [ $? = 2 ]')).toContain('"due"');
    });

    it('fails the health check once the coordinator has stopped', async () => {
      await coordinator.stop();
      await expect(project.checkHealth('coordinator')).rejects.toThrow('exit status 1');
    });
  });
});
