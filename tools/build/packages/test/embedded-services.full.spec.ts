/** Tests `import 'secagg'` from the packed package. The script must exit naturally, so a leaked handle fails it. */
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { workspace } from './examples';
import { runScript, usePackedProject } from './packed-project';

const project = usePackedProject(['secagg']);

describe('services embedded in an application', () => {
  let seen: ReturnType<typeof JSON.parse>;
  beforeAll(async () => {
    const script = 'tools/build/packages/test/embedded-services.mjs';
    for (const file of [script, 'examples/embedded-node/trial-fleet.mjs'])
      cpSync(join(workspace, file), join(project.directory, file));
    seen = JSON.parse(await runScript(project.directory, script));
  });

  it('leave signal handlers, umask, V8 flags and the registry unchanged', () => {
    expect(seen.after).toEqual(seen.before);
  });

  it('listen on separate ports and serve the dashboard', () => {
    expect(new Set(seen.urls).size).toBe(2);
    expect(seen.dashboard).toBe(200);
  });

  it('name the cause of a failed start', () => {
    expect(seen.portInUse.message).toContain('the address is in use');
    expect([seen.portInUse.code, seen.misspelt.code]).toEqual(['address_unavailable', 'invalid_config']);
    expect(seen.misspelt.message).toContain('unknown field "prot"');
    expect(seen.sharedRegistry.message).toContain('give each service its own Registry');
  });

  it('explain why they are not ready', () => {
    expect(seen.unapproved).toEqual({ code: 'unavailable', message: expect.stringContaining('is not ready: ') });
  });

  it('validate a direct call like an HTTP request', () => {
    expect(seen.direct).toEqual(seen.http);
    expect(seen.direct).toMatchObject({ accepted: 1, skipped: { duplicate: 1 }, rejected: [{ index: 2 }] });
    expect(seen.notANumber.rejected).toMatchObject([{ path: 'quality', message: expect.stringContaining('got NaN') }]);
    expect(seen.invalidRank).toMatchObject({ code: 'invalid', message: expect.stringContaining('task') });
  });

  it("count direct calls in the application's registry", () => {
    const families = (seen.metrics as string).match(/^# TYPE \w+/gm) ?? [];
    expect(new Set(families).size).toBe(families.length);
    expect(seen.metrics).toMatch(/^secure_agg_http_request_duration_seconds_count\{.*post-observations.*\} 2$/m);
    expect(seen.metrics).toContain('federation_malformed_messages_total 1\n');
  });

  it("write to the application's logger", () => {
    expect(seen.logged).toContain('router-node listening');
  });

  it('finish calls in progress on close and reject later calls', () => {
    expect(seen.duringClose.accepted).toBe(1);
    expect(seen.afterClose.code).toBe('unavailable');
  });

  it('retain acknowledged observations across a restart', () => {
    expect(seen.afterRestart).toMatchObject({ accepted: 0, skipped: { duplicate: 2 } });
  });
});

it('has declarations that compile without any other package', async () => {
  const source = `
    import { type RouterNode, startCoordinator, startRouterNode } from 'secagg';
    export async function run(): Promise<string> {
      const node: RouterNode = await startRouterNode({ configFile: 'a.json', port: 0 }, { logger: console });
      // @ts-expect-error The setting is misspelt.
      await startCoordinator({ prot: 0 });
      // @ts-expect-error The outcome is missing.
      await node.observe({ model: 'a', task: 'code', latency_s: 1 });
      return (await node.rank({ task: 'code', candidates: ['a'] })).ranking[0].model;
    }`;
  const files = ['types.mts', 'types.cts'];
  for (const file of files) writeFileSync(join(project.directory, file), source);
  const tsc = join(workspace, 'node_modules/typescript/bin/tsc');
  const flags = ['--noEmit', '--strict', '--module', 'nodenext', '--skipDefaultLibCheck'];
  expect(await runScript(project.directory, tsc, ...flags, ...files)).toBe('');
});
