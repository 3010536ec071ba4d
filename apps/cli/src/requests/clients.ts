/** Helpers that make requests to a service and then close the connection. */
import { CoordinatorClient, type CoordinatorClientOptions, RouterNodeClient } from '@secagg/client';
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { wipe } from '@secagg/crypto/internal/wipe';
import { readCoordinatorTrust } from '@secagg/host/installed-ca';
import { readTokenFile } from '@secagg/host/key-file';
import { type TypedOption } from '@secagg/host/typed-command';
import { signRead } from '@secagg/protocol/internal/core/fleet/signed-read';
import { SecaggError } from '@secagg/schema';
import { isReadDenied } from '@secagg/schema/internal/messages/read-proof';
import { Option } from 'commander';
import { inputFile, targetUrl } from '../base/parameter-roles';
import { findReaderKeys, type KeySource } from './reader-keys';

/**
 * The token must be passed explicitly to each command, not through the environment, because it is sent to whichever URL
 * the command is given.
 */
export const tokenFile = (): TypedOption<{ readonly tokenFile?: string }> =>
  new Option('--token-file <file>', "file with the service's bearer token (mode 0600 or 0400)").argParser(inputFile);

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

/** The token in `tokenFile`, or else the local keys. */
export interface Credentials extends KeySource, Pick<CoordinatorClientOptions, 'ca' | 'onCertificates'> {
  readonly tokenFile?: string | undefined;
}

type Authentication = Pick<CoordinatorClientOptions, 'token' | 'signRead'>;

/** Runs requests with the credentials. If the coordinator does not recognise them, the error explains what is missing. */
async function withCredentials<Reply>(
  { tokenFile: file, ...source }: Credentials,
  run: (authentication: Authentication) => Promise<Reply>,
): Promise<Reply> {
  if (file !== undefined) return run({ token: readToken(file) });
  const { keys, problems } = findReaderKeys(source);
  try {
    return await run({ signRead: keys && ((target, atMs) => signRead(keys, target, atMs)) });
  } catch (error) {
    if (!(error instanceof SecaggError) || !isReadDenied(error)) throw error;
    const causes = problems.map((problem) => `cannot use a local key: ${problem}`);
    throw new SecaggError(error.code, [keys ? error.message : NO_KEY, ...causes].join('; '), error.details);
  } finally {
    wipe(...(keys?.secretKeys ?? []));
  }
}

const NO_KEY =
  "only this fleet's members and logins can read it; select a fleet directory with a key (--dir or SECAGG_FLEET_DIR), set " +
  "SECAGG_CONFIG to your node's configuration, or pass a login's token with --token-file";

export const withCoordinator = <Reply>(
  url: string,
  { ca = readCoordinatorTrust(), onCertificates, ...credentials }: Credentials,
  ask: (client: CoordinatorClient) => Promise<Reply>,
): Promise<Reply> =>
  withCredentials(credentials, (authentication) =>
    withClient(new CoordinatorClient({ url, ca, onCertificates, ...authentication }), ask),
  );

export interface ProofCredentials extends Credentials {
  /** Returns the token of the local node at a URL. */
  readonly findNodeToken: (url: string) => string | undefined;
}

/** Requests a proof that coordinators and nodes serve at the same path. */
export function withProofServer<Reply>(
  url: string,
  { findNodeToken, ...credentials }: ProofCredentials,
  ask: (server: RouterNodeClient) => Promise<Reply>,
): Promise<Reply> {
  const run = (authentication: Authentication): Promise<Reply> =>
    withClient(new RouterNodeClient({ url, ca: readCoordinatorTrust(), ...authentication }), ask);
  const token = credentials.tokenFile === undefined ? findNodeToken(url) : undefined;
  return token === undefined ? withCredentials(credentials, run) : run({ token });
}

export interface NodeAddress {
  readonly url: string;
  readonly token?: string;
  /** The arguments with which another command reaches this node. */
  readonly selection: readonly string[];
}

/** Returns the arguments that select a service, without any password in its URL. */
export const listSelection = (url: string | undefined, file: string | undefined): string[] => [
  ...(url === undefined ? [] : [parseServiceUrl(url).shown]),
  ...(file === undefined ? [] : ['--token-file', file]),
];

export const nodeArgument = ['[url]', 'URL of the router-node (default: the local node)', targetUrl] as const;

/** @param file the file with the node's bearer token, which otherwise comes from `findToken` */
export const withRouterNode = <Reply>(
  url: string,
  file: string | undefined,
  ask: (node: RouterNodeClient) => Promise<Reply>,
  findToken?: () => string | undefined,
): Promise<Reply> =>
  withClient(new RouterNodeClient({ url, token: file === undefined ? findToken?.() : readToken(file) }), ask);
