import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { chooseMonitor, type Monitor } from './monitor';

const directory = mkdtempSync(join(tmpdir(), 'secagg-monitor-'));
afterAll(() => rmSync(directory, { recursive: true }));

function choose(configuration: object): Promise<Monitor> {
  const file = join(directory, 'coordinator.json');
  writeFileSync(file, JSON.stringify(configuration));
  return chooseMonitor(file, { id: 'coordinator', port: 8410 });
}

it('opens a free port only on the loopback address', async () => {
  const { metricsUrl, variables } = await choose({});
  expect(variables).toEqual({ SECAGG_MONITOR_HOST: '127.0.0.1', SECAGG_MONITOR_PORT: new URL(metricsUrl).port });
});

it.each([
  [undefined, '127.0.0.1'],
  ['0.0.0.0', '127.0.0.1'],
  ['::1', '[::1]'],
])('retains a configured port on the host %s', async (monitorHost, host) =>
  expect(await choose({ monitorHost, monitorPort: 9999 })).toEqual({
    metricsUrl: `http://${host}:9999/metrics`,
    variables: {},
  }),
);

it.each([
  ['the configured token', { dataDir: 'data', monitorTokenFile: 'own.key' }, 'own.key'],
  ['the generated token of an earlier fleet', { dataDir: 'data' }, 'data/monitor.key'],
])('finds %s', async (_, configuration, file) =>
  expect((await choose(configuration)).tokenFile).toBe(join(directory, file)),
);
