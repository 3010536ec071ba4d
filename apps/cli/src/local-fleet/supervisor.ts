/** Runs a local fleet's services as child processes, which exit if this process dies (see ../launch.ts). */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { pause } from '@secagg/coordinator-api/http/backoff';
import { CommandError } from '../base/output';
import { type ProgramName, SERVE_FOR_PARENT, STOP_MESSAGE } from '../base/executables';

const RESTART_DELAY_MS = 1000;

type Variables = Readonly<Record<string, string>>;

export class Supervisor {
  private readonly children = new Set<ChildProcess>();
  private isStopping = false;

  /** @param onFailure called if a service cannot restart */
  constructor(
    private readonly logDirectory: string,
    private readonly warn: (text: string) => void,
    private readonly onFailure: (error: unknown) => void,
  ) {}

  /**
   * Resolves once the service is listening. From then on, the service is restarted whenever it exits.
   * @throws CommandError if the service exits before it listens
   */
  async start(id: string, program: ProgramName, config: string, variables: Variables = {}): Promise<void> {
    if (this.isStopping) throw new CommandError('the fleet is stopping');
    const logFile = join(this.logDirectory, `${id}.log`);
    const child = spawnService(program, { ...variables, SECAGG_CONFIG: config }, logFile);
    this.children.add(child);
    await new Promise<void>((resolve, reject) => {
      let hasListened = false;
      child.on('error', reject).on('message', (message) => {
        if (message !== 'listening') return;
        hasListened = true;
        resolve();
      });
      child.once('close', (status, signal) => {
        this.children.delete(child);
        const event = `${id} ${signal ? `was killed by ${signal}` : `exited with status ${status}`}`;
        if (!hasListened) reject(new CommandError(`${event} during startup, so the fleet has stopped; see ${logFile}`));
        else if (!this.isStopping) {
          this.warn(`${event}, and is restarting; see ${logFile}`);
          pause(RESTART_DELAY_MS)
            .then(() => this.start(id, program, config, variables))
            .catch(this.onFailure);
        }
      });
    });
  }

  /** Resolves once every service has exited. Each service limits the duration of its own shutdown. */
  async stop(): Promise<void> {
    this.isStopping = true;
    // A signal would not let a service shut down on Windows. A send can fail only if the service is already exiting.
    for (const child of this.children) child.send(STOP_MESSAGE, () => undefined);
    await Promise.all([...this.children].map((child) => once(child, 'close')));
  }
}

function spawnService(program: ProgramName, variables: Variables, logFile: string): ChildProcess {
  // A variable such as SECAGG_PORT would override the configuration of every service.
  const inherited = Object.entries(process.env).filter(([name]) => !/^SECAGG_(?!LOG_LEVEL$)/.test(name));
  const log = openSync(logFile, 'a', 0o600);
  try {
    return fork(process.argv[1], [SERVE_FOR_PARENT, program], {
      env: { ...Object.fromEntries(inherited), ...variables, SECAGG_LOCAL_FLEET: 'true' },
      stdio: ['ignore', log, log, 'ipc'],
      // Ctrl-C must reach only the supervisor, which could otherwise mistake an exit for a crash.
      detached: true,
    });
  } finally {
    closeSync(log);
  }
}
