/** Gives a service that a test configures by hand a monitor token, and scrapes the service with it. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const MONITOR_TOKEN = 'the-monitor-token-of-a-test';

export const SCRAPE_HEADERS = { authorization: `Bearer ${MONITOR_TOKEN}` };

/** Returns the value for `monitorTokenFile`. */
export function writeMonitorToken(directory: string): string {
  const file = join(directory, 'test-monitor.key');
  if (!existsSync(file)) writeFileSync(file, MONITOR_TOKEN, { mode: 0o600 });
  return file;
}

/** @throws Error unless the service responds with its metrics, so that a rejection cannot pass for a missing series */
export async function scrapeMetrics(origin: string, headers: Record<string, string> = SCRAPE_HEADERS): Promise<string> {
  const response = await fetch(`${origin}/metrics`, { headers });
  const text = await response.text();
  if (!response.ok) throw new Error(`${origin}/metrics responded with status ${response.status}: ${text}`);
  return text;
}
