/** Fits the coordinator's site to the kernel and to nginx, so that the other sites on port 443 respond as before. */
import { CommandError } from '../../base/output';
import { type Plan } from '../plan';
import { type Listener, listServers, type Server, splitDump } from './nginx-servers';
import { type Protocols, renderSite, type Site } from './site-template';

const WILDCARDS = ['*', '[::]'];
const FIRST_WITH_HTTP2_DIRECTIVE = '1.25.1';
const OMIT_SITE = 'omit --host, --cert and --key';

/** A listener of another server on port 443. */
interface Neighbour extends Listener {
  readonly server: Server;
  readonly precedesSite: boolean;
}

/**
 * Returns the site with the protocols that suit this machine.
 * @param path the site's file
 * @param installed the site that nginx already has. Its conflicts are only warnings, so that renewals continue.
 * @throws CommandError if the site would change how another one responds
 */
export function fitSite(plan: Plan, path: string, site: Site, installed?: Site): Site {
  const neighbours = listNeighbours(plan, path, site);
  const fitted = { ...site, ...chooseProtocols(plan, neighbours, installed) };
  const shared = neighbours.filter(({ address }) => address === '*' || (fitted.ipv6 && address === '[::]'));
  const conflict = findConflict(neighbours, shared, site.host);
  if (conflict !== undefined && installed?.host !== site.host) throw new CommandError(conflict);
  if (conflict !== undefined) plan.warnings.push(conflict);
  const specific = neighbours.find(({ address }) => !WILDCARDS.includes(address));
  if (specific && !installed)
    plan.warnings.push(
      `only the site in ${specific.file} responds on ${specific.address}:443; if ${site.host} has that address, add "listen ${specific.address}:443 ssl;" to ${path}`,
    );
  return fitted;
}

/** Returns none if nginx's configuration has an error, which the test of the new files then reports. */
function listNeighbours({ machine }: Plan, path: string, site: Site): Neighbour[] {
  const { status, stdout } = machine.run(['nginx', '-T']);
  const servers = status === 0 ? listServers(splitDump(stdout).set(path, renderSite(site))) : [];
  const position = servers.findIndex(({ file }) => file === path);
  return servers.flatMap((server, index) =>
    server.listeners
      .filter(({ port, parameters }) => port === 443 && !parameters.includes('quic') && !parameters.includes('udp'))
      .filter(() => index !== position && position >= 0)
      .map((listener) => ({ ...listener, server, precedesSite: index < position })),
  );
}

function chooseProtocols(plan: Plan, neighbours: readonly Neighbour[], installed: Site | undefined): Protocols {
  // A client that finds the port closed over IPv6 uses IPv4. With our site there, it would get the wrong certificate.
  const suitsNeighbours = neighbours.length === 0 || neighbours.some(({ address }) => address.startsWith('['));
  const ipv6 = !!plan.read('/proc/net/if_inet6') && (installed?.ipv6 ?? suitsNeighbours);
  const version = /\d+\.\d+\.\d+/.exec(plan.machine.run(['nginx', '-v']).stderr)?.[0] ?? '';
  if (version.localeCompare(FIRST_WITH_HTTP2_DIRECTIVE, 'en', { numeric: true }) >= 0)
    return { ipv6, http2: 'directive' };
  if (installed) return { ipv6, http2: installed.http2 === 'parameter' ? 'parameter' : 'off' };
  // The parameter applies to every site on the port, so ours follows the others if there are any.
  return { ipv6, http2: neighbours.length === 0 ? 'parameter' : 'off' };
}

/** @param shared the neighbours on the site's own sockets */
function findConflict(
  neighbours: readonly Neighbour[],
  shared: readonly Neighbour[],
  host: string,
): string | undefined {
  const foreign = neighbours.find(({ server }) => server.context !== 'http');
  if (foreign)
    return `the ${foreign.server.context} server in ${foreign.file} uses port 443; move it to another port, or ${OMIT_SITE}`;
  const dualStack = neighbours.find(({ parameters }) => parameters.includes('ipv6only=off'));
  if (dualStack)
    return `nginx cannot open port 443 for ${host} next to ipv6only=off in ${dualStack.file}; replace that parameter with a second listen directive for IPv4`;
  const namesake = shared.find(({ server }) => server.names.includes(host));
  if (namesake)
    return `the site in ${namesake.server.file} also serves ${host} on port 443; remove that name from its server_name, or ${OMIT_SITE}`;
  const sockets = WILDCARDS.map((wildcard) => shared.filter(({ address }) => address === wildcard));
  const [plain] = sockets.find((socket) => socket.length > 0 && !hasParameter(socket, 'ssl')) ?? [];
  if (plain)
    return `the site in ${plain.file} uses port 443 without the parameter ssl; add it, move that site to another port, or ${OMIT_SITE}`;
  // Without `default_server`, the first server of a socket responds to unknown names, and to clients that send none.
  const displaced = sockets
    .filter(
      (socket) => socket.length > 0 && !socket[0].precedesSite && !hasParameter(socket, 'default_server', 'default'),
    )
    .map(([{ address, file }]) => `"listen ${address === '*' ? '' : `${address}:`}443" in ${file}`);
  if (displaced.length === 0) return undefined;
  return `the site for ${host} takes the place of nginx's default HTTPS site, because nginx reads it first; add default_server to the first ${displaced.join(' and the first ')}, and repeat this command`;
}

const hasParameter = (listeners: readonly Listener[], ...names: string[]): boolean =>
  listeners.some(({ parameters }) => names.some((name) => parameters.includes(name)));
