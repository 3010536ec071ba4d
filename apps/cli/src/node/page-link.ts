/** Formats the way to a node's page. */
import { createLoginCode } from '@secagg/host/login-code';
import { type CommandOutput } from '../base/output';
import { getServiceUrl, readOwnToken, type SetUp } from './local-set-up';

type Destination = Pick<CommandOutput, 'isReadable'>;

/** Returns true if standard error is a terminal too. Any other destination may be a log. */
export const canShowSecrets = ({ isReadable }: Destination): boolean => isReadable && process.stderr.isTTY;

/**
 * @param token makes the link log in, so pass it only if the link goes to a terminal, and never to a log
 * @param nodeNowMs the time on the node's clock, because the node rejects a link that is dated in the future
 */
export function formatPageLink(url: string, token: string | undefined, nodeNowMs: number = Date.now()): string {
  const page = `${url}/dashboard/`;
  if (token === undefined) return page;
  // Browsers do not send the URL fragment, so no server or proxy can log it.
  return `${page}#login=${Buffer.from(createLoginCode(token, nodeNowMs)).toString('base64url')}`;
}

/** Returns the line to print once a node listens. It is empty if a browser cannot reach the node. */
export function describePage(node: SetUp, output: Destination): string {
  if (!node.port || node.socketPath !== undefined) return '';
  const token = canShowSecrets(output) ? readOwnToken(node) : undefined;
  const hint = token === undefined ? '' : ' (the link logs you in once, and `secagg status` prints a new one)';
  return `See the results at ${formatPageLink(getServiceUrl(node), token)}${hint}\n`;
}
