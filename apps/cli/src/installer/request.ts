/** Turns the arguments of `secagg service install` into the request of one role. */
import { UsageError } from '../base/output';
import { parseText, serviceUrl } from '../base/parse';
import { readCertificateChain, readServerIdentity, type ServerIdentity, toPem } from './certificates';
import { type InstallRequest } from './install';
import { type RoleName } from '../system/layout';
import { checkRoles, type InstallOptions, pickJoinOptions } from './options';

/** The name becomes a part of nginx's configuration and of two paths. */
const HOST_NAME = /^(?=.{1,240}$)[a-z\d][\w-]*(\.[\w-]+)*$/;

/** @param source the coordinator's URL for a node, and a directory for the other roles */
export function parseRequest(
  role: RoleName | undefined,
  source: string | undefined,
  invitation: string | undefined,
  given: InstallOptions,
): InstallRequest {
  checkRoles(given, role);
  const { start = true, ca } = given;
  const common = { start, ca: ca === undefined ? undefined : toPem(readCertificateChain(ca)) };
  if (role === 'node') {
    const options = pickJoinOptions(given);
    if (source?.startsWith('@') && invitation === undefined)
      return { role, ...common, invitationFile: parseInvitationPath(source), options };
    const url = source === undefined ? undefined : serviceUrl(source.trim());
    return { role, ...common, url, invitationFile: parseInvitationPath(invitation), options };
  }
  if (role === undefined) return { role, ...common };
  if (invitation !== undefined) throw new UsageError(`the ${role} needs one directory, but got two arguments`);
  const directory = source === undefined ? undefined : parseText(source);
  if (directory === '') throw new UsageError('the path of the directory is empty');
  if (role === 'maintainer') return { role, ...common, source: directory };
  return { role, ...common, source: directory, site: parseSite(given) };
}

function parseInvitationPath(argument: string | undefined): string | undefined {
  if (argument === undefined) return undefined;
  if (/^[-@]?$|secagg[12]-[\w-]{32}/.test(argument))
    throw new UsageError('save the invitation in a file, and pass that file as @FILE');
  return parseText(argument.replace(/^@/, ''));
}

function parseSite({ host, cert, key }: InstallOptions): ServerIdentity | undefined {
  if (host === undefined && cert === undefined && key === undefined) return undefined;
  if (host === undefined || cert === undefined || key === undefined)
    throw new UsageError('the nginx site needs all of --host, --cert and --key');
  const name = host.trim().toLowerCase();
  if (!HOST_NAME.test(name))
    throw new UsageError('--host must be a name without a scheme or a port, such as secagg.example');
  return readServerIdentity(name, cert, key);
}
