/** Chooses where a local fleet's coordinator serves its metrics, and finds the token that they require. */
import { isIPv6 } from 'node:net';
import { dirname, resolve } from 'node:path';
import { locateMonitorToken } from '@secagg/host/monitor/monitor-token';
import { LOCAL_DEFAULTS } from '../authority/init/fleet-definition';
import { type CoordinatorConfiguration } from '../base/configuration-types';
import { readJson } from '../base/files';
import { formatLocalUrl, type LocalParty } from './options';
import { probePort } from './preflight';

/** The port that the production recipes use. */
const DEFAULT_PORT = 9400;
const LOOPBACK = '127.0.0.1';

export interface Monitor {
  readonly metricsUrl: string;
  /** Undefined if the configuration has neither a token nor a data directory in which to generate one. */
  readonly tokenFile: string | undefined;
  /** The variables that make the coordinator listen there. */
  readonly variables: Readonly<Record<string, string>>;
}

/**
 * Retains a port that the coordinator's configuration sets. Otherwise, a fleet on the default ports uses 9400 if it is
 * free, and the operating system chooses the port in every other case. Requiring one more fixed port could prevent an
 * existing fleet from resuming. The main port is no alternative, because `localFleet` must not remove access control.
 */
export async function chooseMonitor(configFile: string, coordinator: LocalParty): Promise<Monitor> {
  const configuration = readJson(configFile) as CoordinatorConfiguration;
  const { monitorPort, monitorHost = '::' } = configuration;
  const file = locateMonitorToken({ ...configuration, monitorPort: monitorPort ?? DEFAULT_PORT });
  const tokenFile = file && resolve(dirname(configFile), file);
  if (monitorPort) {
    const host = ['::', '0.0.0.0'].includes(monitorHost) ? LOOPBACK : monitorHost;
    return {
      metricsUrl: `http://${isIPv6(host) ? `[${host}]` : host}:${monitorPort}/metrics`,
      tokenFile,
      variables: {},
    };
  }
  const hasDefaultPorts = formatLocalUrl(coordinator) === LOCAL_DEFAULTS.coordinator;
  const port = (hasDefaultPorts ? await probePort(DEFAULT_PORT) : undefined) ?? (await probePort(0));
  return {
    metricsUrl: `http://${LOOPBACK}:${port}/metrics`,
    tokenFile,
    variables: { SECAGG_MONITOR_HOST: LOOPBACK, SECAGG_MONITOR_PORT: String(port) },
  };
}
