/**
 * Starts a service inside the current process and returns its handle. Nothing here affects the rest of the process.
 * run-service.ts adds arguments, signals and exit codes for the executables.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { SecaggError } from '@secagg/schema';
import { type NotReady } from '@secagg/schema/internal/readiness';
import { type Logger } from 'pino';
import type * as z from 'zod';
import { toHostFault } from './faults';
import { logCryptoImplementation } from './log-crypto';
import { closeAll, type Part } from './parts';
import { createServiceLogger } from './service-logger';
import { type MetricsRegistry, type ServiceHandle, type ServiceOptions, type Settings } from './service-types';
import { ConfigError, type Environment, readSettings } from './settings/read-settings';
import { BackgroundTasks } from './tasks/background-tasks';

/**
 * What an executable has already prepared. A service that receives this instead of settings has the process to itself.
 */
export class ProcessContext<Config> {
  /**
   * @param environment the process's own variables, from which the service deletes the store key
   * @param exit exits the process immediately
   */
  constructor(
    readonly config: Config,
    readonly logger: Logger,
    readonly environment: Record<string, string | undefined>,
    readonly exit: (error: unknown) => void,
  ) {}
}

/** Adds the options that only the simulator and the tests use. */
export interface HostOptions extends ServiceOptions {
  /** Returns the current Unix time in milliseconds. */
  readonly now?: () => number;
  /** Called synchronously with the first fatal error, before the service closes. */
  readonly onFailure?: (error: unknown) => void;
}

/** The context that a service receives during start-up. */
export interface ServiceContext<Config> {
  readonly config: Config;
  readonly logger: Logger;
  /** May contain the store key, which is deleted after it is read. */
  readonly environment: Record<string, string | undefined>;
  readonly registry: MetricsRegistry | undefined;
  /** Runs the periodic and retried work. Its retries stop as soon as the service begins to close. */
  readonly tasks: BackgroundTasks;
  readonly now: () => number;
  readonly collectGarbage: () => void;
  /** Whether the service may collect process metrics and change V8 flags. */
  readonly ownsProcess: boolean;
  /** Stops the service. Call it if in-memory state can no longer be persisted. */
  readonly onFailure: (error: unknown) => void;
  /** Aborts as soon as the service fails. */
  readonly failed: AbortSignal;
  /** Starts the defined parts in order. They stop in reverse order when the service closes or fails to start. */
  readonly start: (...parts: (Part | undefined)[]) => Promise<void>;
}

export interface OpenedService<Methods> {
  readonly address: { readonly host: string; readonly port: number } | { readonly socket: string };
  /** Returns the reasons why the service is not ready. */
  readonly checkReadiness: () => readonly NotReady[] | Promise<readonly NotReady[]>;
  /** The methods to add to the handle. */
  readonly methods: Methods;
}

export interface ServiceDefinition<Config, Methods> {
  readonly name: string;
  readonly schema: z.ZodType<Config>;
  open(context: ServiceContext<Config>): Promise<OpenedService<Methods>>;
}

/** The settings that this module reads. */
interface CommonConfig {
  readonly id: string;
  readonly logLevel: string;
  readonly storeKeyFile?: string | undefined;
}

/** Separates the configuration file from the settings that override it. */
export function splitSettings(settings: Settings<object>): { configFile?: string; values: object } {
  if (typeof settings === 'string' || settings instanceof URL) return splitSettings({ configFile: settings });
  if (typeof settings !== 'object' || settings === null || Array.isArray(settings))
    throw new ConfigError('the settings must be an object or the path of a configuration file');
  const { configFile, ...values } = settings as { configFile?: unknown };
  if (configFile instanceof URL) return { configFile: fileURLToPath(configFile), values };
  if (configFile === undefined || (typeof configFile === 'string' && configFile !== '')) return { configFile, values };
  throw new ConfigError('configFile: must be a path or a file URL');
}

/** @throws ConfigError listing every missing, unknown or invalid setting */
export const readServiceSettings = <Config>(
  schema: z.ZodType<Config>,
  settings: Settings<object>,
  environment: Environment = {},
) => readSettings(schema, environment, splitSettings(settings));

/** @throws the error that prevented the start, after closing everything that was opened */
export async function startService<Config extends CommonConfig, Methods extends object>(
  { name, schema, open }: ServiceDefinition<Config, Methods>,
  settings: Settings<object> | ProcessContext<Config>,
  options: HostOptions,
): Promise<ServiceHandle & Methods> {
  const owned = settings instanceof ProcessContext ? settings : undefined;
  const { config, logger, environment } = owned ?? prepare(name, schema, settings, options);
  const tasks = new BackgroundTasks(logger);
  const lifecycle = new Lifecycle(logger, tasks, owned?.exit ?? options.onFailure);
  try {
    await logCryptoImplementation(logger, config, environment);
    const { address, checkReadiness, methods } = await open({
      config,
      logger,
      environment,
      registry: options.registry,
      tasks,
      now: options.now ?? Date.now,
      collectGarbage: options.collectGarbage ?? (() => undefined),
      ownsProcess: owned !== undefined,
      onFailure: lifecycle.fail,
      failed: lifecycle.failed,
      start: lifecycle.start,
    });
    lifecycle.finishStart();
    return { ...createHandle(name, address, checkReadiness, lifecycle), ...methods };
  } catch (error) {
    // Report the startup error, not any later error from stopping.
    await lifecycle.close().catch(() => undefined);
    throw error;
  }
}

function prepare<Config extends CommonConfig>(
  service: string,
  schema: z.ZodType<Config>,
  settings: Settings<object>,
  options: ServiceOptions,
): Omit<ProcessContext<Config>, 'exit'> {
  checkMethods('logger', options.logger, ['debug', 'info', 'warn', 'error']);
  checkMethods('registry', options.registry, ['getSingleMetric', 'registerMetric', 'removeSingleMetric']);
  const environment = { ...options.environment };
  const { config, notices } = readServiceSettings(schema, settings, environment);
  const logger = createServiceLogger(options.logger, { service, id: config.id }, config.logLevel);
  for (const notice of notices) logger.warn(notice);
  return { config, logger, environment };
}

/** @throws ConfigError if the option is set and lacks one of the methods */
function checkMethods(option: string, value: object | undefined, methods: readonly string[]): void {
  const missing = value && methods.find((method) => typeof (value as Record<string, unknown>)[method] !== 'function');
  if (missing)
    throw new ConfigError(
      `${option}: expected an object with the methods ${methods.join(', ')}; ${missing} is missing`,
    );
}

/** Tracks the parts that have started, and stops them once: on request, on a fatal error or after a failed start. */
class Lifecycle {
  private readonly end = Promise.withResolvers<void>();
  readonly closed = this.end.promise;
  isClosing = false;
  private readonly failure = new AbortController();
  readonly failed = this.failure.signal;
  private readonly stops: (() => unknown)[] = [];
  private hasStarted = false;
  private closing: Promise<void> | undefined;

  constructor(
    private readonly logger: Logger,
    private readonly tasks: BackgroundTasks,
    private readonly onFailure: ((error: unknown) => void) | undefined,
  ) {
    // The error has been logged, so an application that ignores this promise must not crash.
    this.closed.catch(() => undefined);
  }

  start = async (...parts: (Part | undefined)[]): Promise<void> => {
    this.failed.throwIfAborted();
    for (const part of parts) {
      await part?.start?.(this.fail);
      if (part) this.stops.unshift(() => part.stop?.());
    }
  };

  finishStart(): void {
    this.failed.throwIfAborted();
    this.hasStarted = true;
  }

  fail = (error: unknown): void => {
    if (this.failed.aborted) return;
    this.onFailure?.(error);
    const fault = toHostFault(error);
    this.failure.abort(fault);
    this.logger.fatal({ error }, `cannot continue: ${fault.message}`);
    // During startup, the next step throws instead, so that it cannot open anything after the service has closed.
    if (this.hasStarted) this.close().catch(() => undefined);
  };

  close = (): Promise<void> => {
    if (!this.isClosing) {
      this.isClosing = true;
      this.tasks.stop();
      // After a fatal error, stopping usually fails for the same reason, which `closed` already reports.
      this.closing = closeAll(this.stops).catch((error: unknown) => {
        if (!this.failed.aborted) throw error;
      });
      this.end.resolve(this.closing.then(() => this.failed.throwIfAborted()));
    }
    return this.closing ?? Promise.resolve();
  };
}

const READY_TIMEOUT_MS = 30_000;
const READY_POLL_MS = 50;

function createHandle(
  name: string,
  address: OpenedService<object>['address'],
  checkReadiness: OpenedService<object>['checkReadiness'],
  lifecycle: Lifecycle,
): ServiceHandle {
  const readiness: ServiceHandle['readiness'] = async () => {
    const reasons = lifecycle.isClosing
      ? [{ reason: 'shutting_down', detail: `the ${name} has been closed`, action: 'start it again' }]
      : await checkReadiness();
    return { ready: reasons.length === 0, reasons };
  };
  return {
    url: formatUrl(address),
    port: 'port' in address ? address.port : 0,
    readiness,
    async waitUntilReady({ timeoutMs = READY_TIMEOUT_MS } = {}) {
      for (const deadlineMs = performance.now() + timeoutMs; ; await pause(READY_POLL_MS)) {
        const { ready, reasons } = await readiness();
        if (ready) return;
        if (!lifecycle.isClosing && performance.now() < deadlineMs) continue;
        const details = reasons.map(({ detail, action }) => `${detail}: ${action}`).join('; ');
        throw new SecaggError('unavailable', `the ${name} is not ready: ${details}`);
      }
    },
    close: lifecycle.close,
    closed: lifecycle.closed,
  };
}

function formatUrl(address: OpenedService<object>['address']): string {
  if ('socket' in address) return `unix:${address.socket}`;
  // A client cannot connect to a wildcard address on every platform.
  const host = ['::', '0.0.0.0'].includes(address.host) ? '127.0.0.1' : address.host;
  return `http://${host.includes(':') ? `[${host}]` : host}:${address.port}`;
}
