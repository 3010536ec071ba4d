/** Describes an error of `join` for the user of the installer, who selects the directory and the CA differently. */
import { isTlsCode } from '@secagg/host/contact-problem';
import { readCoordinatorTrust } from '@secagg/host/installed-ca';
import { SecaggError } from '@secagg/schema';
import { describeFailure, isOutcomeUnknown } from '../../base/failure';
import { describeTakenName, TakenNameError } from '../../joining/rejoin';
import { DirectoryConflict } from '../../node/directory-conflict';
import { ROLES } from '../../system/layout';

const { directory: DIRECTORY } = ROLES.node;

export interface JoinFailure {
  readonly cause: 'unreachable' | 'tls' | 'rejected';
  readonly message: string;
}

export function toJoinFailure(error: unknown): JoinFailure {
  if (!(error instanceof SecaggError) || !isOutcomeUnknown(error.code))
    return { cause: 'rejected', message: describeRejection(error) };
  if (!isTlsCode(String(error.details.network))) return { cause: 'unreachable', message: error.message };
  const message = needsPrivateCa(error)
    ? `${String(error.details.problem)}; to trust a private CA, pass its root certificate to --ca`
    : error.message;
  return { cause: 'tls', message: `TLS failed: ${message}` };
}

/**
 * The client has advice for three TLS errors: a failure of its proxy, an expired certificate and an unknown authority.
 * If a CA is already installed, the advice for an unknown authority names `--ca` itself.
 */
const needsPrivateCa = ({ details: { advice, outboundProxy, network } }: SecaggError): boolean =>
  advice !== undefined && !outboundProxy && network !== 'CERT_HAS_EXPIRED' && readCoordinatorTrust() === undefined;

function describeRejection(error: unknown): string {
  if (error instanceof DirectoryConflict) return error.describe(`move ${DIRECTORY} away`);
  if (error instanceof TakenNameError)
    return describeTakenName(
      error.id,
      `if that node is yours and runs in a terminal, stop it, move its directory to ${DIRECTORY}, and repeat this command`,
    );
  const { code, message } = describeFailure(error);
  if (code === 'revoked') return `${message}; to rejoin, repeat this command with a new invitation`;
  if (code === 'bad_token') return `check that the URL belongs to the invitation's fleet (${message})`;
  return message;
}
