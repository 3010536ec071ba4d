/** Creates a service's HTTP servers, as parts that start and stop with it. */
import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from 'node:http';
import { setMaxListeners } from 'node:events';
import { chmodSync, lstatSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, type ListenOptions, type Socket } from 'node:net';
import { type Duplex } from 'node:stream';
import { type ExitCode, exitCodes, getErrorMessage, toHostFault, HostFault } from '@secagg/host/faults';
import { logRejection } from '@secagg/host/logs';
import { generateMonitorToken, type MonitorSettings } from '@secagg/host/monitor/monitor-token';
import { type RejectedScrapes } from '@secagg/host/monitor/rejected-scrapes';
import { type Part } from '@secagg/host/parts';
import { settingName } from '@secagg/host/settings/setting';
import { SecaggError } from '@secagg/schema';
import { type Logger } from 'pino';
import { type Access, createAccess, withEarlyRejection } from './access';
import { Admission, WorkQueue } from './admission';
import { NO_STORE } from './cache-control';
import { DirectCaller } from './direct-caller';
import { type Limits } from './limits';
import { isRejectedScrape, MonitorAccess } from './monitor-access';
import { type Call, type Operation } from './operation';
import { METRICS_OPERATION } from './probes';
import { problemReply, sendProblem } from './problem';
import { rejectBody } from './request-body';
import { createListener, type ServeOptions } from './serve';

/** The HTTP settings that all services share. */
interface Settings extends Where, MonitorSettings {
  readonly monitorHost?: string | undefined;
  readonly allowedHosts: readonly string[];
  readonly limits: Limits;
}

interface ServerSetOptions
  extends
    Pick<Access, 'logins' | 'isPrivate'>,
    Pick<HttpServerOptions, 'fresh' | 'reading' | 'now' | 'largestBodyBytes'> {
  /** Names the service in the response to an unknown path. */
  readonly service: 'coordinator' | 'router-node' | 'parent';
  /** Aborted when the servers close, which ends all long polls. */
  readonly closing: AbortController;
  /** How long shutdown waits for requests in progress. */
  readonly graceMs: number;
  readonly log: Logger;
  readonly metrics: {
    messageRefused(code: string): void;
    operationsKnown(operations: readonly string[]): void;
    requestAnswered(operation: string, status: number, seconds: number): void;
  };
  /** Returns whether a caller of the main port may read the metrics without the monitor token. Defaults to any login. */
  canReadMetrics?(call: Call): boolean;
  readonly rejectedScrapes?: Pick<RejectedScrapes, 'record'>;
  /** Called with the original error for every rejection, in addition to the log and metrics. */
  onRejected?(cause: unknown, operation: string, headers: IncomingHttpHeaders | undefined): void;
}

interface ServerPart extends Part {
  /** Returns the listening address. Throws if the server has not started. */
  address(): Address;
}

export interface HttpServers {
  /** Serves every operation. */
  readonly api: ServerPart;
  /** Serves the probes and the metrics. Undefined unless a monitor port is configured. */
  readonly monitors: ServerPart | undefined;
  /** Calls the operations from code in the same process. */
  readonly direct: DirectCaller;
}

/** Creates a service's servers without starting them. */
export function httpServers(
  operations: readonly Operation[],
  config: Settings,
  { service, logins, isPrivate, closing, graceMs, log, metrics, ...others }: ServerSetOptions,
): HttpServers {
  const {
    onRejected,
    canReadMetrics = ({ headers }) => logins?.known(headers) !== undefined,
    rejectedScrapes,
    ...rest
  } = others;
  metrics.operationsKnown(operations.filter(({ waits }) => waits === undefined).map(({ id }) => id));
  const options = {
    ...rest,
    limits: config.limits,
    closing: closing.signal,
    onAnswered: metrics.requestAnswered,
    onProblem: (
      problem: SecaggError,
      cause: unknown,
      operation: string,
      counts: boolean,
      headers?: IncomingHttpHeaders,
    ) => {
      onRejected?.(cause, operation, headers);
      // A scraper without the token would otherwise fire the alert about failed authentications within minutes.
      if (isRejectedScrape(problem, operation)) rejectedScrapes?.record();
      else if (counts) metrics.messageRefused(problem.code);
      logRejection(log, problem, cause, operation);
    },
  };
  // Every request in progress may add a listener to this signal.
  setMaxListeners(0, closing.signal);
  const serving = (served: readonly Operation[], access: Access, where: Where, name: string): ServerPart => {
    const server = createHttpServer(served, { ...options, name, access });
    let address: Address | undefined;
    return {
      start: async () => {
        address = await namingSettings(where, () => server.listen(where));
      },
      stop: () => {
        closing.abort();
        return server.close(graceMs);
      },
      address: () => {
        if (address === undefined) throw new Error('the server has not started');
        return address;
      },
    };
  };
  const { monitorHost: host = config.monitorTokenFile ? '::' : '127.0.0.1', monitorPort: port } = config;
  const settings = { host: settingName('monitorHost'), port: settingName('monitorPort') };
  const name = `this Secagg ${service}`;
  const monitorAccess = new MonitorAccess(config, log);
  const createMonitorServer = (where: Where): ServerPart => {
    const served = monitorAccess.guard(operations.filter(({ id }) => MONITOR_OPERATIONS.includes(id)));
    // Accept any host, because monitors reach pods by address or by generated names.
    const server = serving(served, { allowedHosts: ['*'] }, where, `${name}'s monitor port`);
    return {
      ...server,
      start: (fail) => {
        provideMonitorToken(config, log);
        return server.start?.(fail);
      },
    };
  };
  const access = createAccess(config, { logins, isPrivate });
  return {
    direct: new DirectCaller(operations, options),
    api: serving(monitorAccess.guard(operations, canReadMetrics), access, config, name),
    monitors: port === undefined ? undefined : createMonitorServer({ host, port, settings }),
  };
}

const MONITOR_OPERATIONS = ['get-health', 'get-readiness', 'get-store-readiness', METRICS_OPERATION];

/** A failure does not prevent the start, because a service with PostgreSQL needs no writable directory. */
function provideMonitorToken(config: MonitorSettings, log: Logger): void {
  try {
    generateMonitorToken(config);
  } catch (error) {
    log.warn(`cannot generate the monitor token: ${getErrorMessage(error)}; set ${settingName('monitorTokenFile')}`);
  }
}

interface HttpServerOptions extends ServeOptions {
  readonly limits: Limits;
  /** The largest body that any operation accepts, which determines the overall request timeout. */
  readonly largestBodyBytes: number;
}

export type HttpServer = ReturnType<typeof createHttpServer>;

type Address = { readonly host: string; readonly port: number } | { readonly socket: string };

/** A large backlog queues a burst of connections, instead of dropping them and forcing a retry seconds later. */
const BACKLOG = 4096;

/** Creates an HTTP server for the operations, with admission control and graceful shutdown. */
export function createHttpServer(operations: readonly Operation[], options: HttpServerOptions) {
  const { limits, largestBodyBytes, onProblem } = options;
  const admission = new Admission(limits, () => performance.now());
  const queue = new WorkQueue();
  const reportRejection = (problem: SecaggError) => onProblem(problem, problem, 'none', true);
  const listener = createListener(operations, { ...options, admission, queue });
  const server = createServer(
    {
      headersTimeout: limits.headersTimeoutMs,
      requestTimeout:
        limits.headersTimeoutMs + limits.bodyGraceMs + Math.ceil((1000 * largestBodyBytes) / limits.bodyBytesPerSecond),
      keepAliveTimeout: limits.keepAliveMs,
      connectionsCheckingInterval: Math.min(5000, limits.headersTimeoutMs),
    },
    withEarlyRejection(operations, admission, listener, reportRejection),
  );
  server.maxConnections = limits.connections;
  server.on('connection', () => queue.connectionAccepted());
  const connections = new Connections(server, limits.bodyGraceMs);
  rejectUnreadableRequests(server, connections, reportRejection);
  return {
    listen: async ({ host, port, socketPath }: Where): Promise<Address> => {
      if (socketPath !== undefined) return listenOnSocket(server, socketPath, BACKLOG);
      // Without a host, Node.js listens on :: if IPv6 is available, and on 0.0.0.0 otherwise.
      await accepting(server, { port, backlog: BACKLOG, ...(host === '::' ? {} : { host }) });
      return { host, port: (server.address() as AddressInfo).port };
    },
    /**
     * Stops accepting connections, waits up to `graceMs` for requests in progress, and then closes their connections.
     */
    close: (graceMs: number) => connections.close(graceMs),
  };
}

/** Resolves once the server is listening, or rejects with the error from `listen`. */
const accepting = (server: Server, options: ListenOptions): Promise<void> =>
  new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(options, () => {
      server.off('error', reject);
      resolve();
    });
  });

/**
 * Listens on a Unix socket that only the owner and group can use. Replaces a stale socket left by a killed process, but
 * never a live socket or another kind of file.
 */
export async function listenOnSocket(server: Server, path: string, backlog: number): Promise<{ socket: string }> {
  try {
    await listeningOn(server, path, backlog);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE' || !lstatSync(path).isSocket()) throw error;
    if (await isAnswered(path)) throw error;
    rmSync(path);
    await listeningOn(server, path, backlog);
  }
  return { socket: path };
}

async function listeningOn(server: Server, path: string, backlog: number): Promise<void> {
  // Do not set the mode through the umask, which applies to the whole process. Connecting needs write permission, which
  // the usual umasks already deny to other users.
  await accepting(server, { path, backlog, exclusive: true });
  try {
    if (process.platform !== 'win32') chmodSync(path, 0o660);
  } catch (error) {
    server.close();
    throw error;
  }
}

const isAnswered = (path: string): Promise<boolean> =>
  new Promise((resolve) => {
    const probe = connect(path);
    probe.once('connect', () => {
      probe.destroy();
      resolve(true);
    });
    probe.once('error', (error: NodeJS.ErrnoException) => resolve(error.code !== 'ECONNREFUSED'));
  });

// Requests that the HTTP parser rejects get a problem response too, like any other error.

/** @param onRejection Called for each rejected request. */
function rejectUnreadableRequests(
  server: Server,
  connections: Connections,
  onRejection: (problem: SecaggError) => void,
): void {
  const rejectConnection = (socket: Duplex, problem: SecaggError) => {
    onRejection(problem);
    const { status, type, body } = problemReply(problem);
    const head = [
      `HTTP/1.1 ${status} ${problem.code}`,
      `content-type: ${type}`,
      `content-length: ${Buffer.byteLength(body as string)}`,
      `cache-control: ${NO_STORE}`,
      'connection: close',
    ];
    socket.end(`${head.join('\r\n')}\r\n\r\n${body as string}`);
  };
  server.on('clientError', (error: NodeJS.ErrnoException, socket: Duplex) => {
    const { bytesRead } = socket as Socket;
    const reply = connections.findReply(socket as Socket);
    if (reply && error.code?.startsWith('HPE_')) rejectBody(reply.req);
    // Do not respond if the client has disconnected, has sent nothing, or has already received part of a response.
    const cannotRespond = !socket.writable || bytesRead === 0 || reply?.headersSent;
    if (cannotRespond || error.code === 'ECONNRESET') socket.destroy();
    else rejectConnection(socket, toProblem(error.code));
  });
  server.on('connect', (_request, socket) =>
    rejectConnection(
      socket,
      new SecaggError('method_not_allowed', 'CONNECT is not supported: this service is not a proxy'),
    ),
  );
  server.on('checkExpectation', (_request, response) => {
    const problem = new SecaggError('malformed', 'unsupported Expect header: only 100-continue is accepted');
    onRejection(problem);
    sendProblem(response, problem, true);
  });
}

function toProblem(code: string | undefined): SecaggError {
  switch (code) {
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return new SecaggError('too_slow', 'timed out reading the request');
    case 'HPE_HEADER_OVERFLOW':
    case 'HPE_CHUNK_EXTENSIONS_OVERFLOW':
      return new SecaggError('too_large', 'the request headers are too large');
    default:
      return new SecaggError('malformed', 'malformed HTTP request');
  }
}

/** Tracks which of a server's connections have a request in progress. */
class Connections {
  /** Each connection's pending response. Undefined between requests and while headers are still arriving. */
  private readonly replies = new Map<Socket, ServerResponse | undefined>();

  /** @param graceMs How long a client may continue to send an unread body after the response. */
  constructor(
    private readonly server: Server,
    graceMs: number,
  ) {
    server.on('connection', (socket) => {
      this.replies.set(socket, undefined);
      socket.once('close', () => this.replies.delete(socket));
    });
    server.prependListener('request', (request: IncomingMessage, response: ServerResponse) => {
      const { socket } = request;
      this.replies.set(socket, response);
      response.once('finish', () => {
        if (request.complete) return;
        const timer = setTimeout(() => socket.destroy(), graceMs);
        request.once('close', () => clearTimeout(timer));
      });
      response.once('close', () => {
        if (this.replies.get(socket) === response) this.replies.set(socket, undefined);
      });
    });
    // At the connection limit, close idle connections to make room for new ones.
    server.on('drop', () => server.closeIdleConnections());
  }

  /** Returns the socket's response in progress, if any. */
  findReply(socket: Socket): ServerResponse | undefined {
    return this.replies.get(socket);
  }

  /**
   * Stops accepting connections. Immediately closes those without a request in progress, including any that have sent
   * nothing or only partial headers. Closes the rest after `graceMs`.
   */
  close(graceMs: number): Promise<void> {
    return new Promise((resolve) => {
      const force = setTimeout(() => this.server.closeAllConnections(), graceMs);
      this.server.close(() => {
        clearTimeout(force);
        resolve();
      });
      for (const [socket, reply] of this.replies) if (!reply) socket.destroy();
    });
  }
}

/** The address to listen on. `socketPath` takes precedence, and port 0 lets the operating system choose. */
interface Where {
  readonly host: string;
  readonly port: number;
  readonly socketPath?: string;
  /** The names of the settings, for error messages. */
  readonly settings?: { readonly host: string; readonly port: string };
}

const SETTINGS = { host: 'host (SECAGG_HOST)', port: 'port (SECAGG_PORT)' };

/** Calls `listen`, and converts its failure into a {@link HostFault} that names the responsible setting. */
export async function namingSettings<T>(
  { host, port, socketPath, settings = SETTINGS }: Where,
  listen: () => Promise<T>,
): Promise<T> {
  try {
    return await listen();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const { exitCode, message } = toHostFault(error);
    const isKnown = exitCode !== exitCodes.software;
    const fault = (status: ExitCode, text: string) => new HostFault(status, text, { cause: error });
    if (socketPath !== undefined && (isKnown || code !== undefined))
      throw fault(
        isKnown ? exitCode : exitCodes.config,
        `socketPath (SECAGG_SOCKET_PATH): cannot listen on ${socketPath}: ${isKnown ? message : code}`,
      );
    if (code === 'ENOTFOUND' || code === 'EINVAL')
      throw fault(exitCodes.config, `${settings.host}: cannot resolve ${host}`);
    if (code === 'EAI_AGAIN') throw fault(exitCodes.away, `${settings.host}: temporary DNS failure for ${host}`);
    if (!isKnown) throw error;
    const setting = code === 'EADDRNOTAVAIL' ? settings.host : settings.port;
    throw fault(exitCode, `${setting}: cannot listen on ${host}, port ${port}: ${message}`);
  }
}
