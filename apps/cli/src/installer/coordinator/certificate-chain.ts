/** Checks that clients can get from the site's certificate to a root, which `nginx -t` does not check. */
import { type X509Certificate } from 'node:crypto';
import { buildPath, isSelfSigned, readAuthorities } from '@secagg/host/tls/certificate-path';
import { CommandError } from '../../base/output';
import { listTrusted, type ServerIdentity } from '../certificates';
import { type Plan } from '../plan';

const FIX =
  "pass the certificate with its full chain to --cert (certbot's fullchain.pem, not cert.pem), or, if a private " +
  'root has signed it, pass that root to --ca';

/** Counts only the intermediates that lead from the server's certificate towards a root. */
const countIntermediates = (chain: readonly X509Certificate[]): number =>
  chain.length === 0
    ? 0
    : buildPath(chain, [])
        .certificates.slice(1)
        .filter((issuer) => !isSelfSigned(issuer)).length;

/**
 * @param installed the path of the site's current certificate
 * @param ca the certificates of `--ca`
 * @throws CommandError if the certificate would replace one with more intermediates, and leads to no root
 */
export function checkChain(plan: Plan, identity: ServerIdentity, installed: string, ca: string | undefined): void {
  const { certificates: chain, file } = identity;
  const { certificates, isComplete } = buildPath(chain, listTrusted(plan.machine, ca));
  if (isComplete) return;
  const issuer = certificates.at(-1)?.issuer?.replaceAll('\n', ', ');
  const gap = `the chain in ${file} ends without its issuer "${issuer}", which is no known root`;
  const [count, before] = [chain, readAuthorities(plan.machine.at(installed))].map(countIntermediates);
  if (count < before)
    throw new CommandError(
      `${gap}, and has fewer intermediate certificates than the installed one (${count} instead of ${before}), so ` +
        `nodes would reject it; ${FIX}`,
    );
  // Without --ca, a chain that has intermediates may well end at a private root.
  if (count === 0 || ca !== undefined)
    plan.warnings.push(`${gap}; if that issuer is an intermediate, nodes will reject the certificate; ${FIX}`);
}
