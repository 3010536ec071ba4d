/** Detects mistakes in the setup of the node and its gateway that would otherwise go unnoticed. */
import { type Warning } from '@secagg/node-feature/warning';
import { SecaggError } from '@secagg/schema';
import { type Config, named } from '../config';
import { type ValueLog } from '../ingest/values';

const LOOPBACK = /^(localhost|(::ffff:)?127\.\d+\.\d+\.\d+|[0:]+1)$/i;
const REPORT_OPERATIONS = [
  'post-litellm',
  'post-observations',
  'post-decisions',
  'post-scores',
  'post-traces',
  'post-logs',
  'put-signal',
  'put-vector',
];

/** Returns a warning if other machines can use the node without a token. */
export function checkExposure(config: Pick<Config, 'host' | 'socketPath' | 'tokenFile'>): Warning[] {
  const { host, socketPath, tokenFile } = config;
  if (tokenFile !== undefined || socketPath !== undefined || LOOPBACK.test(host)) return [];
  const address = host === '::' || host === '0.0.0.0' ? 'all addresses' : host;
  return [
    {
      code: 'no_token',
      detail:
        `the node listens on ${address} without a token, ` +
        'so any client that reaches it can read its data and steer its routing',
      action: `set ${named('tokenFile')} and give the token to the gateway, or set ${named('host')} to 127.0.0.1`,
    },
  ];
}

/** Returns a warning if a report had the wrong token. The text is constant, because the sender is unauthenticated. */
export function checkRejection(cause: unknown, operation: string): Warning[] {
  if (!(cause instanceof SecaggError) || cause.code !== 'bad_token' || !REPORT_OPERATIONS.includes(operation))
    return [];
  return [
    {
      code: 'reports_unauthorized',
      detail: 'the node rejected logs or other reports, because their token was wrong or missing',
      action: `let the gateway send "Authorization: Bearer TOKEN", with the token in ${named('tokenFile')}`,
    },
  ];
}

export const checkValues = (values: Pick<ValueLog, 'status' | 'describeClippedMeans'>): Warning[] => [
  ...values.status().warnings.map((detail) => ({
    code: 'implausible_values',
    detail,
    action: 'check the values that the gateway reports, and the prices that it computes costs from',
  })),
  ...values.describeClippedMeans().map((detail) => ({
    code: 'mean_clipped',
    detail,
    action: "if the values are correct, ask the fleet's operator to raise the bound",
  })),
];
