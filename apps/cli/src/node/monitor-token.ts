/** Creates the token with which Prometheus scrapes a new service. */
import { join } from 'node:path';
import { MONITOR_TOKEN_FILE } from '@secagg/host/monitor/monitor-token';
import { isWritten, writeSecret } from '../base/files';
import { generateToken } from './node-token';

/** Generates the token, unless it exists or the owner has chosen another file. */
export function createMonitorToken(directory: string, settings: { readonly monitorTokenFile?: unknown }): void {
  const path = join(directory, MONITOR_TOKEN_FILE);
  if (settings.monitorTokenFile === MONITOR_TOKEN_FILE && !isWritten(path)) writeSecret(path, generateToken());
}
