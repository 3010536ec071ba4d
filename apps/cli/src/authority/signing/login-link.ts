import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { signRequest } from './operator';

/** Returns a secret, single-use link that logs an operator in to the coordinator's dashboard. */
export async function createLoginLink(url: string, operatorDirectory: string): Promise<string> {
  const signed = await signRequest(operatorDirectory, { action: 'log-in' });
  // Browsers do not send the URL fragment, so no server or proxy can log it.
  return `${url}/dashboard/#login=${Buffer.from(signedMessage.encode(signed)).toString('base64url')}`;
}
