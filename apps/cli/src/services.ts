/** Helpers that make requests to a service and then close the connection. */
import { CoordinatorClient, RouterNodeClient } from '@secagg/client';
import { readTokenFile, type TypedOption } from '@secagg/host';
import { Option } from 'commander';
import { coordinatorUrl } from './fleet-lookup';

/**
 * The token must be passed explicitly to each command, not through the environment, because it is sent to whichever URL
 * the command is given.
 */
export const tokenFile = (): TypedOption<{ readonly tokenFile?: string }> =>
  new Option('--token-file <file>', "file with the service's bearer token (mode 0600 or 0400)");

/** @throws HostFault naming the option */
export const readToken = (file: string): string => readTokenFile('--token-file', file);

export async function withClient<Client extends { close(): Promise<void> }, Reply>(
  client: Client,
  ask: (client: Client) => Promise<Reply>,
): Promise<Reply> {
  try {
    return await ask(client);
  } finally {
    await client.close();
  }
}

/** @param url defaults to the fleet's coordinator */
export const withCoordinator = <Reply>(
  url: string | undefined,
  ask: (client: CoordinatorClient) => Promise<Reply>,
): Promise<Reply> => withClient(new CoordinatorClient({ url: coordinatorUrl(url) }), ask);

/** @param file the file with the node's bearer token */
export const withRouterNode = <Reply>(
  url: string,
  file: string | undefined,
  ask: (node: RouterNodeClient) => Promise<Reply>,
): Promise<Reply> =>
  withClient(new RouterNodeClient({ url, ...(file === undefined ? {} : { token: readToken(file) }) }), ask);
