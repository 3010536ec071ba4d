/**
 * Runs a service as a process: parses the command line, loads the configuration, sets up logging, starts the service,
 * and stops it on a signal or failure.
 */
import { setMaxListeners } from 'node:events';
import { type Logger, pino } from 'pino';
import { type z } from 'zod';
import { Command, CommanderError } from 'commander';
import { exitCodes, toHostFault, HostFault, toStartupFault } from './faults';
import { readSettings, settingRows } from './settings/read-settings';
import { InvalidValueError, rejectLongDashes } from './settings/text-value';

export interface Program<Config> extends Service {
  readonly schema: z.ZodType<Config>;
  /** Set this if `start` installs its own SIGHUP handler. Otherwise the signal is logged and ignored. */
  readonly handlesSighup?: boolean;
  /**
   * Implements `--check-config`: throws any startup error that can be detected from the configuration and its files.
   */
  check(config: Config, environment: NodeJS.ProcessEnv): Promise<unknown>;
  /** @param fail exits the process immediately; call it if in-memory state can no longer be persisted */
  start(config: Config, log: Logger, fail: (error: unknown) => void): Promise<{ close(): Promise<void> }>;
  /** How long a shutdown waits for requests in progress. */
  graceMs(config: Config): number;
}

/** Registers the handler for the first termination signal. */
export type OnSignal = (stop: (signal: NodeJS.Signals) => void) => void;

/** A shutdown that exceeds its grace period by more than this is treated as a bug. */
const STOP_LIMIT_MS = 10_000;

export async function runService<Config extends { id: string; logLevel: string }>(
  program: Program<Config>,
  onSignal: OnSignal,
): Promise<void> {
  try {
    await start(program, onSignal);
  } catch (error) {
    const { message, exitCode } = toStartupFault(error);
    process.stderr.write(`${program.name}: ${message}\n`);
    process.exit(exitCode);
  }
}

async function start<Config extends { id: string; logLevel: string }>(
  program: Program<Config>,
  onSignal: OnSignal,
): Promise<void> {
  ignoreBrokenPipe();
  const action = parseServiceArgs(program, process.argv.slice(2), (text) => process.stdout.write(`${text}\n`));
  if (!action) return;
  const { config, notices } = readSettings(program.schema, process.env);
  if (action === 'check-config') {
    await runConfigCheck(() => program.check(config, process.env));
    process.stdout.write([...notices, 'the configuration is ok'].map((text) => `${text}\n`).join(''));
    return;
  }
  const log = pino({
    level: config.logLevel,
    base: { service: program.name, id: config.id },
    serializers: { error: pino.stdSerializers.err },
  });
  for (const notice of notices) log.warn(notice);
  const fail = (error: unknown): void => {
    const { message, exitCode } = toHostFault(error);
    log.fatal({ error, exit_code: exitCode }, `cannot continue: ${message}`);
    process.exit(exitCode);
  };
  process.on('uncaughtException', fail);
  process.on('unhandledRejection', fail);
  if (!program.handlesSighup)
    process.on('SIGHUP', () => log.warn('ignoring SIGHUP; restart the service to apply configuration changes'));
  const service = await program.start(config, log, fail);
  onSignal((signal) => {
    log.info({ signal }, 'stopping');
    setTimeout(() => fail(new Error('the shutdown timed out')), program.graceMs(config) + STOP_LIMIT_MS).unref();
    service.close().then(() => process.exit(0), fail);
  });
}

/** A component of a service. Components start in order and stop in reverse order. */
export interface Part {
  readonly name: string;
  start?(): unknown;
  stop?(): unknown;
}

/**
 * Starts the parts sequentially, skipping undefined entries (parts disabled by the configuration). If a part fails to
 * start, stops those already started and rethrows the error.
 * @returns an idempotent function that stops all parts in reverse order, even if some fail, and then throws the first
 * failure
 */
export async function startParts(parts: readonly (Part | undefined)[]): Promise<() => Promise<void>> {
  const started: Part[] = [];
  const stop = (): Promise<void> => closeAll([...started].reverse().map((part) => () => part.stop?.()));
  for (const part of parts) {
    try {
      await part?.start?.();
    } catch (error) {
      // Report the startup error, not any later error from stopping.
      await stop().catch(() => undefined);
      throw error;
    }
    if (part) started.push(part);
  }
  let stopping: Promise<void> | undefined;
  return () => (stopping ??= stop());
}

/**
 * Runs a task periodically, without overlapping runs. Stopping waits for the run in progress.
 * @param atOnce also run the task immediately on start
 */
export function every(name: string, ms: number, run: () => unknown, atOnce = false): Part {
  let timer: NodeJS.Timeout | undefined;
  let running: Promise<unknown> | undefined;
  const begin = (): void => {
    running ??= Promise.resolve(run()).finally(() => {
      running = undefined;
    });
  };
  return {
    name,
    start: () => {
      if (atOnce) begin();
      timer = setInterval(begin, ms);
    },
    stop: () => {
      clearInterval(timer);
      return running;
    },
  };
}

/** A part that runs a check on start and then periodically. */
export abstract class Watch implements Part {
  private readonly looking: Part;

  constructor(
    readonly name: string,
    everyMs: number,
  ) {
    this.looking = every(name, everyMs, () => this.look(), true);
  }

  abstract look(): unknown;

  start(): unknown {
    return this.looking.start?.();
  }

  stop(): unknown {
    return this.looking.stop?.();
  }
}

/** Calls the closers sequentially, even if some fail, and then throws the first failure. */
export async function closeAll(closers: readonly (() => unknown)[]): Promise<void> {
  const failures: unknown[] = [];
  for (const close of closers) {
    try {
      await close();
    } catch (error) {
      failures.push(error);
    }
  }
  if (failures.length > 0) throw failures[0];
}

/** @param onFailure called if a loop fails; errors thrown after the loops are stopped are ignored */
export function loops(
  runs: readonly ((signal: AbortSignal) => Promise<void>)[],
  onFailure: (error: unknown) => void,
): Part {
  const stopping = new AbortController();
  // Every timer and request in a loop adds a listener to this signal.
  setMaxListeners(0, stopping.signal);
  let running: Promise<void>[] = [];
  return {
    name: 'loops',
    start: () => {
      running = runs.map((run) =>
        run(stopping.signal).catch((error: unknown) => {
          if (!stopping.signal.aborted) onFailure(error);
        }),
      );
    },
    stop: async () => {
      stopping.abort(new Error('the service is stopping'));
      await Promise.all(running);
    },
  };
}

// The actions that the command line can select. Everything else is set through the configuration.

export type ServiceAction = 'start' | 'check-config';

/** Runs a check and reports any failure other than a bug with exit code 78, as `--check-config` documents. */
export async function runConfigCheck(check: () => Promise<unknown>): Promise<void> {
  try {
    await check();
  } catch (error) {
    const { exitCode, message } = toStartupFault(error);
    if (exitCode === exitCodes.software) throw error;
    throw new HostFault(exitCodes.config, message, { cause: error });
  }
}

export interface Service {
  readonly name: string;
  readonly description: string;
  readonly schema: z.ZodType;
}

/**
 * Parses a service's command line. Returns undefined if the command only prints something, such as `--help`.
 * @param args the arguments after the interpreter and script names
 * @throws HostFault with exit code 64 for invalid arguments
 */
export function parseServiceArgs(
  { name, description, schema }: Service,
  args: readonly string[],
  print: (text: string) => void,
): ServiceAction | undefined {
  const command = new Command(name)
    .description(
      `${description}\n\nConfigure it with environment variables or a JSON file; see ` +
        'docs/operations/configuration.md.',
    )
    .option('--check-config', 'validate the configuration and its files, then exit with status 0 or 78')
    .option('--settings', 'list all settings as JSON, then exit')
    .allowExcessArguments(false)
    .exitOverride()
    .configureOutput({ writeOut: (text) => print(text.trimEnd()), writeErr: () => undefined })
    .addHelpText('after', () => `\nSettings:\n${settingRows(schema).map(formatSettingHelp).join('\n')}`);
  try {
    rejectLongDashes(args);
    command.parse([...args], { from: 'user' });
  } catch (error) {
    if (error instanceof InvalidValueError) throw new HostFault(exitCodes.usage, error.message);
    if (!(error instanceof CommanderError)) throw error;
    if (error.exitCode === 0) return undefined;
    throw new HostFault(
      exitCodes.usage,
      `${error.message.replace(/^error: /, '').replace(/\s+/g, ' ')} (use --help to list the options)`,
    );
  }
  const { checkConfig, settings } = command.opts<{ checkConfig?: true; settings?: true }>();
  if (settings) {
    print(JSON.stringify(settingRows(schema), null, 2));
    return undefined;
  }
  return checkConfig ? 'check-config' : 'start';
}

const formatSettingHelp = ({
  variable,
  field,
  default: value,
  description,
}: ReturnType<typeof settingRows>[number]): string =>
  `  ${variable || field}${value === '' ? '' : ` (${value === 'required' ? value : `default ${value}`})`}\n      ${description}`;

/** Ignores EPIPE on stdout and stderr, which occurs when output is piped to a command such as `head`. */
export function ignoreBrokenPipe(): void {
  for (const stream of [process.stdout, process.stderr])
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EPIPE') throw error;
    });
}

/** The dependencies that a process provides to its service. */
export interface ServiceEnvironment {
  readonly logger: Logger;
  /** Exits the process immediately. Called if in-memory state can no longer be persisted. */
  readonly onFailure: (error: unknown) => void;
  /** Returns the current Unix time in milliseconds. */
  readonly now?: () => number;
  /** Forces a garbage collection. Keys held by node:crypto stay in memory until they are collected. */
  readonly collectGarbage?: () => void;
  /** May contain the store key, which is deleted after it is read. */
  readonly environment?: Record<string, string | undefined>;
}
