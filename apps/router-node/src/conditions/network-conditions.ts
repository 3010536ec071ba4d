/** Declares the conditions of a node's ports and of its connection to the coordinator. */
import { type Actor, defineCondition } from '@secagg/conditions/condition';
import { named } from '../config';

export const noToken = defineCondition<{ address: string }>({
  reason: 'no_token',
  title: 'The node has no token',
  summary: 'Other machines can reach the node without a token.',
  severity: 'due',
  detail: ({ address }) =>
    `the node listens on ${address} without a token, ` +
    'so any client that reaches it can read its data and steer its routing',
  remedies: () => [
    {
      actor: 'node_owner',
      text: `set ${named('tokenFile')} or SECAGG_TOKEN and give the token to the gateway, or set ${named('host')} to 127.0.0.1`,
    },
  ],
});

/** A client without the token must not be able to make the node look unhealthy, or to choose the text. */
export const reportsUnauthorized = defineCondition({
  reason: 'reports_unauthorized',
  title: 'Reports lacked a valid token',
  summary: 'Logs or other reports had a wrong token or none. Any client can cause this.',
  severity: 'note',
  detail: () => 'the node rejected logs or other reports, because their token was wrong or missing',
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: `let the gateway send "Authorization: Bearer TOKEN", with the token in ${named('tokenFile')} or SECAGG_TOKEN`,
    },
  ],
});

/** Returns the party that can fix a proxy's error. A server error usually comes from the coordinator's reverse proxy. */
export const getProxyOwner = (status: number): Actor => (status >= 500 ? 'operator' : 'node_owner');

/** `status` is undefined if the connections were dropped without a response. */
export const proxyError = defineCondition<{ kind: string; status: number | undefined; advice: string }>({
  reason: 'proxy_error',
  title: 'A proxy is failing',
  summary: 'A [proxy](deploy.md#tls) responded in place of the coordinator, or drops connections.',
  severity: 'due',
  detail: ({ kind, status }) =>
    status === undefined
      ? `the ${kind} request repeatedly lost its connection, although other requests reached the coordinator`
      : `a proxy or another server responded to the ${kind} request with HTTP status ${status}`,
  remedies: ({ status, advice }) => [
    { actor: status === undefined ? 'operator' : getProxyOwner(status), text: advice },
  ],
});

export const contributionUnacknowledged = defineCondition<{ round: number; message: string }>({
  reason: 'contribution_unacknowledged',
  title: 'A contribution was not acknowledged',
  summary: 'The latest contribution had no receipt at the deadline, so its round probably lacks it.',
  severity: 'due',
  detail: ({ round, message }) => `the contribution to round ${round} was not acknowledged by its deadline: ${message}`,
  remedies: () => [
    {
      actor: 'node_owner',
      text: 'check that the coordinator was running, and that proxies and firewalls allow large uploads to it',
    },
  ],
});
