/**
 * Runs the services as plain processes, configured from the systemd units and the Helm chart, without systemd or
 * Kubernetes. Only the directories and ports are changed.
 */
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { FleetFiles } from '@secagg/fixtures/fleet';
import { ServiceProcess } from '@secagg/fixtures/processes';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { createPairLayout, RECOMMENDED_FLEET_TERMS } from '@secagg/fixtures/recommended';
import { clusterTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { createClusterHash } from '@secagg/schema';
import { claimUnreachableUrl, freePort } from '@secagg/test-support/ports';
import { helm, releasedValues, renderChart } from '../src/chart';
import { run, readDeployText, readSystemdNodeConfig, workspace } from '../src/files';
import { getImageEnvironment, type ServiceImage } from '../src/image-environment';

const NODES = ['router-0', 'router-1', 'router-2', 'router-3'];
const units = (epsilon: number): number => rhoToBudgetUnits(epsilonToRho(epsilon, 1e-6));
/** The cluster used in src/released-values.yaml. */
const cluster = createClusterHash('trial', 'trial');
let fleet: FleetFiles;

beforeAll(() => {
  fleet = new FleetFiles({
    name: 'trial',
    folder: mkdtempSync(join(tmpdir(), 'secagg-as-processes-')),
    cluster,
  });
  fleet.enrol('coordinator', ['coordinator']);
  for (const id of NODES) fleet.enrol(id, ['router', 'committee']);
  fleet.writeStoreKey('router-1');
  const terms = {
    min_participants_per_group: 3,
    min_assumed_colluders: 1,
    max_round_rho_units: units(1),
    budget_rho_units: units(8),
    privacy_units: ['request' as const],
    layout: createPairLayout({ models: ['small', 'large'], tasks: [] }),
  };
  fleet.signDocuments({
    protocol_versions: RECOMMENDED_FLEET_TERMS.protocol_versions,
    clusters: [clusterTerms(cluster, terms)],
    committee: { candidates: NODES as never, size: 4, threshold: 2 },
  });
  fleet.writeDocuments();
  fleet.writeStatement();
});
afterAll(() => rmSync(fleet.folder, { recursive: true, force: true }));

/** Writes a file at the path that the service expects, relative to the test directory. */
function put(path: string, content: string): void {
  mkdirSync(dirname(fleet.at(path)), { recursive: true, mode: 0o700 });
  writeFileSync(fleet.at(path), content, { mode: 0o600 });
}
function copy(from: string, to: string): void {
  mkdirSync(dirname(fleet.at(to)), { recursive: true, mode: 0o700 });
  copyFileSync(fleet.at(from), fleet.at(to));
}
const relocatePath = (text: string): string => text.replace(/^\/(etc|var)\//, `${fleet.folder}/$1/`);

/** Returns the configuration shown in docs/reference/fleet.md, without `dataDir`, which the unit sets. */
function documentedConfig(): object {
  const page = readFileSync(join(workspace, 'docs/reference/fleet.md'), 'utf8');
  const [, text] = /^### The coordinator\n[\s\S]*?^( {4}\{\n[\s\S]*?^ {4}\}\n)/m.exec(page) ?? [];
  const { dataDir, ...config } = JSON.parse(text.replace('<hash>', cluster)) as { dataDir: string };
  expect(dataDir).toBe('/var/lib/secagg');
  return { ...config, port: 0 };
}

describe('with the settings from the systemd unit', () => {
  it.each(['coordinator', 'router-node'])('starts a healthy %s and stops it cleanly', async (name) => {
    const unit = readDeployText(`systemd/secagg-${name}.service`);
    const all = [...unit.matchAll(/^Environment=(.*)$/gm)].flatMap(([, line]) => line.split(' '));
    const environment = Object.fromEntries(
      all.map((assignment) => assignment.split('=')).map(([key, value]) => [key, relocatePath(value)]),
    );
    const monitor = await freePort();
    const [, program, command] = /^ExecStart=(\S+) (\S+)$/m.exec(unit) ?? [];
    expect(program).toBe('/opt/secagg/bin/secagg');
    // In production, StateDirectory= creates this directory.
    mkdirSync(environment.SECAGG_DATA_DIR, { recursive: true, mode: 0o700 });
    for (const document of ['authority.pub', 'policy.cbor', 'roster.cbor', 'freshness.cbor'])
      copy(document, `etc/secagg/${document}`);
    copy(`${name === 'coordinator' ? name : 'router-0'}.key`, 'etc/secagg/identity.key');
    copy('router-1.store.key', 'etc/secagg/store.key');
    const node = { ...readSystemdNodeConfig(), cluster, coordinatorUrl: await claimUnreachableUrl(), port: 0 };
    put(`etc/secagg/${name}.json`, JSON.stringify(name === 'coordinator' ? documentedConfig() : node));
    const service = new ServiceProcess({
      name,
      script: findShippedProgram('cli'),
      args: [command],
      environment: { ...environment, SECAGG_MONITOR_PORT: String(monitor) },
    });
    await service.port;
    expect((await fetch(`http://127.0.0.1:${monitor}/healthz`)).status).toBe(200);
    expect(await service.stop()).toEqual({ code: 0, signal: null });
  });
});

interface Container {
  readonly name: ServiceImage;
  readonly env: readonly { readonly name: string; readonly value?: string }[];
}

(helm === undefined ? describe.skip : describe)('with the Helm values of an earlier release', () => {
  it('passes the configuration check of both services', () => {
    const resources = renderChart(...releasedValues);
    const containers = resources.flatMap(({ kind, metadata: { name }, spec }) =>
      kind === 'Deployment' || (kind === 'StatefulSet' && name === 'fleet-router-1')
        ? (spec as { template: { spec: { containers: Container[] } } }).template.spec.containers
        : [],
    );
    expect(containers.map(({ name }) => name).sort()).toEqual(['coordinator', 'router-node']);
    const config = resources.find(
      ({ kind, metadata }) => kind === 'ConfigMap' && metadata.name === 'fleet-coordinator',
    );
    put('etc/secagg/config/coordinator.json', config?.data?.['coordinator.json'] ?? '');
    for (const document of ['authority.pub', 'policy.cbor', 'roster.cbor', 'freshness.cbor'])
      copy(document, `etc/secagg/documents/${document}`);
    for (const { name, env } of containers) {
      copy(name === 'coordinator' ? 'coordinator.key' : 'router-1.key', 'etc/secagg/identity/identity.key');
      copy('router-1.store.key', 'etc/secagg/identity/store.key');
      // A variable without a value comes from a Secret. The database URL is the only such variable.
      const given = env.map(
        ({ name: variable, value = 'postgres://secagg:password@postgres/secagg?sslmode=verify-full' }) => [
          variable,
          value,
        ],
      );
      const variables = [...Object.entries(getImageEnvironment(name)), ...given].map(
        ([variable, value]) => `${variable}=${relocatePath(value)}`,
      );
      const script = join(workspace, 'dist/apps', name, 'main.js');
      const { status, output } = run('env', ['-i', ...variables, process.execPath, script, '--check-config']);
      expect({ name, status, output }).toMatchObject({ status: 0 });
    }
  });
});
