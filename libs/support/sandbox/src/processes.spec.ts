import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getCpuSeconds, type ProcessSpec, ServiceProcess } from './processes';
import { until } from '@secagg/test-support/wait';

const directory = mkdtempSync(join(tmpdir(), 'secagg-testbed-'));
const script = join(directory, 'service.cjs');
writeFileSync(
  script,
  `console.error('starting as ' + process.env.WHO);
   if (process.env.WHO === 'nobody') process.exit(3);
   // Install the handler before logging the port, because the signal may arrive immediately.
   process.on('SIGTERM', () => process.env.WHO === 'deaf' || process.exit(0));
   console.log(JSON.stringify({ msg: 'listening', port: 4711 }));
   setInterval(() => undefined, 1000);`,
);
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const start = (who: string, more: Partial<ProcessSpec> = {}) =>
  new ServiceProcess({ name: 'service', script, environment: { WHO: who }, ...more });

it('reports its URL and shuts down gracefully', async () => {
  const lines: string[] = [];
  const service = start('alice', { onLine: (line) => lines.push(line) });
  expect(await service.url).toBe('http://127.0.0.1:4711');
  expect(service.isRunning).toBe(true);
  await until(() => lines.length === 2);
  expect(lines).toContain('starting as alice');
  expect(await service.stop()).toEqual({ code: 0, signal: null });
  expect(service.isRunning).toBe(false);
});

it('rejects with the last output if startup fails', async () => {
  const service = start('nobody');
  await expect(service.url).rejects.toThrow('service did not start:\nstarting as nobody');
  expect(await service.ended).toEqual({ code: 3, signal: null });
  expect(await service.stop()).toEqual({ code: 3, signal: null });
});

it('kills the process on request or if it ignores SIGTERM', async () => {
  const killed = start('alice');
  await killed.url;
  expect(await killed.kill()).toEqual({ code: null, signal: 'SIGKILL' });
  const deaf = start('deaf');
  await deaf.url;
  expect(await deaf.stop(50)).toEqual({ code: null, signal: 'SIGKILL' });
});

it('appends consecutive runs to a shared log file', async () => {
  const logFile = join(directory, 'service.log');
  for (const who of ['alice', 'bob']) {
    const service = start(who, { logFile });
    expect(await service.url).toBe('http://127.0.0.1:4711');
    expect(service.readLogTail()).toMatch(new RegExp(`^starting as ${who}\n`));
    await service.kill();
  }
  expect(readFileSync(logFile, 'utf8')).toContain('alice');
});

it('supports a wrapper command and a working directory', async () => {
  const service = start('alice', {
    wrap: (command) => ['env', 'WHO=carol', ...command],
    cwd: directory,
    fileBlocks: 1000,
  });
  await service.url;
  await until(() => service.readLogTail().includes('carol'));
  await service.kill();
});

it('includes the CPU time of exited children', () => {
  const before = getCpuSeconds(process.pid);
  const busy = 'while (process.cpuUsage().user < 200_000);';
  spawnSync(process.execPath, ['-e', busy]);
  expect(getCpuSeconds(process.pid) - before).toBeGreaterThanOrEqual(0.15);
});
