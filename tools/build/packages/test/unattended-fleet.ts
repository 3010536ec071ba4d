/** A fleet that the installed package starts with `fleet up` and `join --start`, on a clock that the test can shift. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { type Overview } from '@secagg/client';
import { freePort } from '@secagg/test-support/ports';
import { ServiceProcess } from '@secagg/sandbox/processes';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';

export class UnattendedFleet {
  readonly nodes = new Map<string, ServiceProcess>();
  coordinator!: ServiceProcess;
  private token = '';
  private readonly clock: ShiftedClock;
  private readonly script: string;

  constructor(private readonly project: string) {
    this.script = join(project, 'node_modules/.bin/secagg');
    this.clock = new ShiftedClock(project);
  }

  get nowMs(): number {
    return this.clock.nowMs;
  }

  advance(ms: number): void {
    this.clock.advance(ms);
  }

  async start(names: readonly string[], upOptions: string, joinOptions: string): Promise<void> {
    const url = `http://127.0.0.1:${await freePort()}`;
    const login = await this.run('login add reader --file logins --json');
    this.token = (JSON.parse(login.output) as { token: string }).token;
    this.coordinator = this.spawn(
      `fleet up acme --owners several --nodes ${names.join()} --coordinator ${url} ${upOptions}`,
      { SECAGG_LOGINS_FILE: join(this.project, 'logins') },
    );
    await this.coordinator.url;
    for (const name of names) {
      const line = `join ${url} @fleet/invitations/${name}.txt --start --port ${await freePort()} ${joinOptions}`;
      // After one node has failed, a round needs all the others, so give a busy machine more time to contribute.
      this.nodes.set(name, this.spawn(line, { SECAGG_LOG_LEVEL: 'info', SECAGG_PREPARE_MS: '4000' }));
    }
    await Promise.all([...this.nodes.values()].map((node) => node.url));
  }

  run(line: string): Promise<{ status: unknown; output: string }> {
    const options = { cwd: this.project, env: this.clock.environment };
    return new Promise((resolve) => {
      execFile(process.execPath, [this.script, ...line.split(' ')], options, (error, stdout, stderr) =>
        resolve({ status: error ? error.code : 0, output: stdout + stderr }),
      );
    });
  }

  async overview(): Promise<Overview> {
    const headers = { authorization: `Bearer ${this.token}` };
    return (await fetch(`${await this.coordinator.url}/v1/overview`, { headers })).json() as Promise<Overview>;
  }

  async stop(): Promise<void> {
    await Promise.all([this.coordinator, ...this.nodes.values()].map((service) => service?.kill()));
  }

  private spawn(line: string, environment: Record<string, string> = {}): ServiceProcess {
    return new ServiceProcess({
      name: line,
      script: this.script,
      cwd: this.project,
      environment: { ...this.clock.environment, ...environment },
      wrap: (command) => [...command, ...line.split(' ')],
    });
  }
}
