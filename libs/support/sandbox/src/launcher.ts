/** Starts the processes of one fleet and stops them together. */
import { type ProcessSpec, ServiceProcess } from '@secagg/fixtures/processes';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export class Launcher {
  /** The latest process with each name, in the order in which the names were first used. */
  readonly processes = new Map<string, ServiceProcess>();
  private readonly started: ServiceProcess[] = [];

  /** Starts a service with a configuration file. `options.environment` adds further variables. */
  start(name: string, script: string, configFile: string, options: Partial<ProcessSpec> = {}): ServiceProcess {
    return this.spawn({ name, script, ...options, environment: { SECAGG_CONFIG: configFile, ...options.environment } });
  }

  /** Starts any process. */
  spawn(spec: ProcessSpec): ServiceProcess {
    const service = new ServiceProcess(spec);
    this.processes.set(spec.name, service);
    this.started.push(service);
    return service;
  }

  /** @throws Error if no process with this name was started */
  get(name: string): ServiceProcess {
    const service = this.processes.get(name);
    if (!service) throw new Error(`${name} was not started`);
    return service;
  }

  signalAll(signal: NodeJS.Signals): void {
    for (const service of this.started) service.signal(signal);
  }

  /** Sends SIGKILL to every process immediately, and resolves when all have exited. */
  async killAll(): Promise<void> {
    await Promise.all(this.started.map((service) => service.kill()));
  }

  async stopAll(): Promise<void> {
    await Promise.all(this.started.map((service) => service.stop()));
  }
}

/**
 * Calls `cleanUp` if this process exits or is interrupted, so that its children do not outlive it.
 * @returns a function that removes the handlers
 */
export function cleanUpOnExit(cleanUp: (wasInterrupted: boolean) => void): () => void {
  let wasInterrupted = false;
  const onExit = () => cleanUp(wasInterrupted);
  const onSignal = () => {
    wasInterrupted = true;
    process.exit(130);
  };
  process.once('exit', onExit);
  for (const signal of SIGNALS) process.once(signal, onSignal);
  return () => {
    process.off('exit', onExit);
    for (const signal of SIGNALS) process.off(signal, onSignal);
  };
}
