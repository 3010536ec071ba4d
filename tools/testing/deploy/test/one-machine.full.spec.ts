/**
 * Runs the commands in docs/guide/deploy-and-monitor.md, changing only the ports and the timing.
 */
import { spawn } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS, HELD_SLOT, sendContributions } from '@secagg/testbed/held-round';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { findExecutable, workspace } from '../src/files';

jest.setTimeout(600_000);

/** The ports in the documentation. The test replaces them because they may be in use. */
const PORTS = ['8400', '8500', '8501', '8502', '8503', '9090', '9093', '9400', '9500', '9501', '9502', '9503'];
const page = readFileSync(join(workspace, 'docs/guide/deploy-and-monitor.md'), 'utf8');
const [[start], checks] = page
  .split('## A monitored fleet of four on one machine\n')[1]
  .split('\n## ')[0]
  .split('```sh\n')
  .slice(1)
  .map((text) => text.split('\n```')[0].split('\n'));

(findExecutable('prometheus') ? it : it.skip)('publishes a result that Prometheus can see', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'secagg-one-machine-'));
  const ports = new Map<string, string>();
  for (const port of PORTS) ports.set(port, String(await freePort()));
  const remapPorts = (text: string) =>
    text.replace(/\b(8400|850[0-3]|909[03]|9400|950[0-3])\b/g, (port) => ports.get(port) ?? port);
  try {
    cpSync(join(workspace, 'deploy'), join(directory, 'deploy'), { recursive: true, dereference: true });
    const cli = `#!/bin/sh\nexec "${process.execPath}" "${findShippedProgram('cli')}" "$@"\n`;
    writeFileSync(join(directory, 'secagg'), cli, { mode: 0o755 });
    const change = (path: string, changed: (text: string) => string) =>
      writeFileSync(join(directory, path), changed(readFileSync(join(directory, path), 'utf8')));
    // Hold the round, and close it once all four nodes have contributed.
    const plan = `"durationMs": ${HELD_ROUND_MS}, "maxParticipants": 4`;
    const editPlan = `sed -i 's/"durationMs": 30000/${plan}/' fleet/parties/coordinator/coordinator.json`;
    change('deploy/one-machine.sh', (text) =>
      remapPorts(text)
        .replace(/^prepare_ms=.*/m, `prepare_ms=${HELD_SLOT.SECAGG_PREPARE_MS}`)
        .replaceAll('_interval: 30s', '_interval: 1s')
        .replace('> fleet.log', `$&\n${editPlan}`),
    );
    const [result, query, status, end] = checks.map(remapPorts);
    const doctor = 'SECAGG_CONFIG=data/router-0/node/router-node.json secagg doctor --json';
    const script = [
      start,
      // Poll with curl first, because starting the CLI repeatedly would take CPU time from the nodes.
      `until curl -sf -H "Authorization: Bearer $(cat data/router-0/node/token.key)" ${remapPorts('http://127.0.0.1:8500')}/v1/signal | grep -q reward_signals; do sleep 1; done`,
      `until ${result} > result.json 2> result.log; do sleep 1; done`,
      `until ${query} > query.json && grep -q published query.json; do sleep 1; done`,
      `${status} > status.txt`,
      // Log in the same way as the dashboard.
      remapPorts(
        `node -p 'JSON.stringify({ token: require("./fleet/login.json").token })' | curl -s -H 'content-type: application/json' -d @- http://127.0.0.1:8400/v1/session > session.json`,
      ),
      `${doctor} > doctor.json`,
      end,
      'wait',
    ];
    const clock = new ShiftedClock(directory);
    const environment = { ...process.env, ...clock.environment, PATH: `${directory}:${process.env.PATH}` };
    const shell = spawn('bash', ['-c', script.join('\n')], {
      cwd: directory,
      env: environment,
      stdio: 'ignore',
      detached: true,
    });
    const ended = new Promise((resolve) => shell.once('exit', resolve));
    const kill = () => process.kill(-(shell.pid as number), 'SIGKILL');
    const limit = setTimeout(kill, 500_000);
    try {
      const nodes = ['8500', '8501', '8502', '8503'].map((port) => `http://127.0.0.1:${ports.get(port)}`);
      for (const url of nodes) await eventually(url, () => fetch(`${url}/healthz`).then(Boolean, () => false), 180_000);
      const members = nodes.map((url, index) => ({ url, directory: join(directory, `data/router-${index}/node`) }));
      await sendContributions(clock, members, 1);
      await ended;
    } finally {
      clearTimeout(limit);
      if (shell.exitCode === null && shell.signalCode === null) kill();
    }
    const { signal, details } = JSON.parse(readFileSync(join(directory, 'result.json'), 'utf8')) as {
      signal: { participant_count: number };
      details: object;
    };
    expect(signal.participant_count).toBe(4);
    expect(Object.keys(details)).toHaveLength(4);
    const readOutput = (name: string): string => readFileSync(join(directory, name), 'utf8');
    expect(readOutput('query.json')).toContain('"status":"success"');
    // The status must show no problems that would stop a fleet that is left running.
    expect(readOutput('status.txt')).toMatch(/^fleet trial: well\n/);
    expect(JSON.parse(readOutput('session.json'))).toMatchObject({ login: { name: 'trial' } });
    expect((JSON.parse(readOutput('doctor.json')) as { findings: unknown[] }).findings).toContainEqual(
      expect.objectContaining({ check: 'schedule', state: 'ok' }),
    );
    expect(readOutput('maintainer.log')).toContain('approved router-3');
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});
