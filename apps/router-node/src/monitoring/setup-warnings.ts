/** Detects mistakes in the setup of the node and its gateway that would otherwise go unnoticed. */
import { type Condition } from '@secagg/conditions/condition';
import { type IngestSource } from '@secagg/metrics';
import { SecaggError } from '@secagg/schema';
import { type Config, isExposed } from '../config';
import { type ValueLog } from '../ingest/values';
import { noToken, reportsUnauthorized } from '../conditions/network-conditions';
import { implausibleValues, meanClipped } from '../conditions/report-conditions';

/** The operations that accept rows, each with its source in the metrics. */
export const INGEST_SOURCES: ReadonlyMap<string, IngestSource> = new Map([
  ['post-litellm', 'litellm'],
  ['post-observations', 'observations'],
  ['post-scores', 'scores'],
  ['post-traces', 'traces'],
  ['post-logs', 'logs'],
]);
const REPORT_OPERATIONS = [...INGEST_SOURCES.keys(), 'post-decisions', 'put-signal', 'put-vector'];

/** Returns a warning if `unsafeNoToken` lets other machines use the node. */
export function checkExposure(config: Pick<Config, 'host' | 'socketPath' | 'token' | 'tokenFile'>): Condition[] {
  if (!isExposed(config)) return [];
  const { host } = config;
  const address = host === '::' || host === '0.0.0.0' ? 'all addresses' : host;
  return [noToken({ address })];
}

/** Returns a warning if a report had the wrong token. */
export function checkRejection(cause: unknown, operation: string): Condition[] {
  if (!(cause instanceof SecaggError) || cause.code !== 'bad_token' || !REPORT_OPERATIONS.includes(operation))
    return [];
  return [reportsUnauthorized()];
}

export const checkValues = (values: Pick<ValueLog, 'status' | 'describeClippedMeans'>): Condition[] => [
  ...values.status().warnings.map(implausibleValues),
  ...values.describeClippedMeans().map(meanClipped),
];
