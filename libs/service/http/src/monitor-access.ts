/**
 * Makes `/metrics` require the monitor token (docs/reference/monitoring.md, "Protect the results").
 *
 * Even the series that name no model count a gateway's requests, and any process of the machine can connect over
 * loopback, so no caller and no series is exempt. The token is separate, because the gateway's token can also write.
 */
import { timingSafeEqual } from 'node:crypto';
import { getErrorMessage } from '@secagg/host/faults';
import {
  locateMonitorToken,
  MONITOR_TOKEN_FILE,
  type MonitorSettings,
  readMonitorToken,
} from '@secagg/host/monitor/monitor-token';
import { cacheUntilChanged, hashToken } from '@secagg/host/public-files';
import { settingName } from '@secagg/host/settings/setting';
import { SecaggError } from '@secagg/schema';
import { type Logger } from 'pino';
import { readBearerToken } from './logins';
import { type Call, type Operation } from './operation';
import { METRICS_OPERATION } from './probes';

const SETTING = settingName('monitorTokenFile');

/** Any client can read this text, so it names no path. */
function explainRejection(settings: MonitorSettings): string {
  const send = 'send it as "Authorization: Bearer TOKEN" (in Prometheus, set authorization.credentials_file)';
  if (locateMonitorToken(settings) === undefined)
    return (
      '/metrics requires the monitor token, but this service has none; write a token to a file with mode 0600, set ' +
      `${SETTING} to that file, restart the service, and ${send}`
    );
  const file =
    settings.monitorTokenFile === undefined
      ? `${MONITOR_TOKEN_FILE} in the service's data directory`
      : `the file that ${SETTING} names`;
  return `/metrics requires the monitor token, which is in ${file}; ${send}`;
}

/** Returns true for an error with which {@link MonitorAccess} has rejected a request. */
export const isRejectedScrape = (problem: SecaggError, operation: string): boolean =>
  operation === METRICS_OPERATION && problem.code === 'bad_token';

export class MonitorAccess {
  /** The file is read on demand, so it may appear after the start, and a rotation needs no restart. */
  private readonly readHash: (() => Uint8Array) | undefined;
  private readonly reported = new Set<string>();

  constructor(
    private readonly settings: MonitorSettings,
    private readonly log: Pick<Logger, 'warn'>,
  ) {
    const file = locateMonitorToken(settings);
    if (file !== undefined)
      this.readHash = cacheUntilChanged(file, () => hashToken(readMonitorToken(file, settings.groupAccess)));
  }

  /**
   * Returns the operations, of which `GET /metrics` now requires the token.
   * @param isReader admits other callers, who can read the same data through other operations
   */
  guard(operations: readonly Operation[], isReader?: (call: Call) => boolean): Operation[] {
    return operations.map((operation) => {
      if (operation.id !== METRICS_OPERATION) return operation;
      const handle: Operation['handle'] = async (call) => {
        if (this.hasToken(call) || isReader?.(call) === true) return operation.handle(call);
        throw new SecaggError('bad_token', explainRejection(this.settings));
      };
      return { ...operation, withoutLogin: true, handle };
    });
  }

  private hasToken({ headers }: Call): boolean {
    const token = readBearerToken(headers);
    if (token === undefined || !this.readHash) return false;
    try {
      return timingSafeEqual(hashToken(token), this.readHash());
    } catch (error) {
      const problem = `${getErrorMessage(error)}; /metrics rejects the monitor token until the file is fixed`;
      if (!this.reported.has(problem)) this.log.warn(problem);
      this.reported.add(problem);
      return false;
    }
  }
}
