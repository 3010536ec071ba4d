/**
 * Pools the connections to one service. They are direct, over a Unix socket, or through the proxy in the environment.
 *
 * undici ignores a request's signal until the request has a connection. This pool ends the request immediately, and
 * closes the unfinished connection.
 */
import { EventEmitter } from 'node:events';
import { Client, type Dispatcher, Pool } from 'undici';
import { version } from '../../package.json';
import { type ServiceUrl } from '../http/service-url';
import { Connector, type Demand, isForwarded, type Route } from './connector';
import { HostLookup } from './host-lookup';
import { type Environment, findProxy } from './proxy';
import { untilAborted } from './until-aborted';

export interface PoolOptions extends Pick<Route, 'ca' | 'onCertificates'> {
  /** Maximum number of open connections. */
  readonly connections: number;
  /** Supplies HTTPS_PROXY, HTTP_PROXY and NO_PROXY, in upper or lower case. Defaults to `process.env`. */
  readonly environment?: Environment | undefined;
  /** Lets a pool share lookups with the pools that it replaces. */
  readonly lookup?: HostLookup;
}

export interface PoolRequest
  extends Demand, Pick<Dispatcher.RequestOptions, 'method' | 'body' | 'headersTimeout' | 'bodyTimeout'> {
  /** The path and the query, without the prefix in the service's URL. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string | undefined>>;
}

export class ConnectionPool {
  private readonly connector: Connector;
  private readonly pool: Pool;
  private readonly pathPrefix: string;
  private readonly proxyHeaders: PoolRequest['headers'];

  /** @throws SecaggError `invalid` if the proxy variable that applies to this service is invalid */
  constructor(
    { origin, socketPath, prefix }: ServiceUrl,
    { connections, ca, onCertificates, environment = process.env, lookup = new HostLookup() }: PoolOptions,
  ) {
    const proxy = socketPath === undefined ? findProxy(origin, environment) : undefined;
    const route = { origin, socketPath, proxy, ca, onCertificates };
    this.connector = new Connector(route, lookup);
    // A proxy that forwards a request needs the whole URL (RFC 9112 section 3.2.2).
    this.pathPrefix = isForwarded(route) ? origin + prefix : prefix;
    this.proxyHeaders = isForwarded(route) ? { 'proxy-authorization': proxy?.token } : undefined;
    this.pool = new Pool(origin, {
      connections,
      factory: (url) => new CancellableClient(url, this.connector),
    });
  }

  /** @throws the reason of `signal` if it aborts, a ConnectionError, or the error of the resolver, TLS or undici */
  request({
    signal,
    connectTimeoutMs,
    onStage,
    path,
    headers,
    ...rest
  }: PoolRequest): Promise<Dispatcher.ResponseData<unknown>> {
    const demand: Demand = { signal, connectTimeoutMs, onStage };
    // Common firewalls reject a request without a User-Agent header, and undici adds none.
    const sent = { 'user-agent': `secagg/${version}`, ...headers, ...this.proxyHeaders };
    const options = { path: this.pathPrefix + path, headers: sent, signal };
    const response = this.pool.request<unknown>({ ...rest, ...options, opaque: demand }).catch((error: unknown) => {
      throw error instanceof ConnectFailure ? error.cause : error;
    });
    return untilAborted(response, signal);
  }

  /** Closes the connections once their requests have finished. */
  close(): Promise<void> {
    return this.pool.close();
  }

  /** Closes the connections immediately. Requests in progress fail. */
  destroy(): Promise<void> {
    const destroyed = this.pool.destroy();
    this.connector.cancelAll();
    return destroyed;
  }
}

/** Manages one connection. Without pipelining it has at most one request, on whose behalf it connects. */
class CancellableClient extends Client {
  private readonly current: { demand?: Demand };

  constructor(origin: URL, connector: Connector) {
    const current: { demand?: Demand } = {};
    super(origin, {
      pipelining: 1,
      // Close an idle connection before the service or a proxy does, to avoid reusing one that is being closed.
      keepAliveMaxTimeout: 50_000,
      connect: (_, callback) => {
        connector.open(current.demand as Demand).then(
          (socket) => callback(null, socket),
          (error: unknown) => callback(new ConnectFailure('failed to connect', { cause: error }), null),
        );
      },
    });
    this.current = current;
  }

  override dispatch(options: Dispatcher.RequestOptions<Demand>, handler: Dispatcher.DispatchHandler): boolean {
    this.current.demand = options.opaque;
    return super.dispatch(options, handler);
  }

  /** On `connectionError`, undici's pool would forget this client, but still pass queued requests to it. */
  override emit(event: string, ...args: unknown[]): boolean {
    return event !== 'connectionError' && EventEmitter.prototype.emit.call(this, event, ...args);
  }
}

/** Hides the cause's code, because some codes make undici reconnect endlessly or leave the client unusable. */
class ConnectFailure extends Error {}
