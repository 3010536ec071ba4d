/** Reports when the site's certificate expires and how it is renewed, and warns about the private CA. */
import { type Condition } from '@secagg/conditions/condition';
import { formatAction, renderCondition } from '@secagg/conditions/render';
import { shellQuote } from '@secagg/host/shell-quote';
import { buildPath, isSelfSigned, parseCertificates } from '@secagg/host/tls/certificate-path';
import { checkSite } from '@secagg/host/tls/site-check';
import { tlsUnchecked } from '@secagg/host/tls/tls-conditions';
import { checkExpiries, getExpiry, listExpiries, type TlsExpiry } from '@secagg/host/tls/tls-expiry';
import { listTrusted, type ServerIdentity } from './certificates';
import { type RoleName } from '../system/layout';
import { type Plan } from './plan';

interface Request {
  readonly role: RoleName | undefined;
  readonly ca?: string;
  readonly site?: ServerIdentity;
}

/**
 * Call this after the plan has been applied, because it checks the certificate that nginx serves.
 * @returns the time at which the site's certificate expires
 */
export async function reportTls(plan: Plan, request: Request, isDryRun: boolean): Promise<string | undefined> {
  const { role, ca } = request;
  const expiries = role === 'coordinator' || role === undefined ? await readSite(plan, request, isDryRun) : [];
  const roots = ca === undefined || expiries.some(({ certificate }) => certificate === 'root') ? [] : checkCa(plan, ca);
  const owner = role === 'node' ? 'node_owner' : 'operator';
  for (const condition of checkExpiries([...expiries, ...roots], Date.now(), owner)) warn(plan, condition, owner);
  return expiries.length > 0 ? new Date(expiries[0].expiresMs).toISOString() : undefined;
}

function warn({ warnings }: Plan, condition: Condition, owner: 'node_owner' | 'operator'): void {
  const problem = renderCondition(condition, { actors: [owner], quote: shellQuote });
  warnings.push(`${problem.detail}; ${formatAction(problem)}`);
}

async function readSite(plan: Plan, { site, ca }: Request, isDryRun: boolean): Promise<readonly TlsExpiry[]> {
  const { machine } = plan;
  const planned = site && listExpiries(buildPath(site.certificates, listTrusted(machine, ca)));
  if (planned && isDryRun) return planned;
  const check = await checkSite(machine.at('/'), (address) => machine.fetchChain(address));
  if ('expiries' in check) return check.expiries;
  // With a new certificate, the installation has already warned that nginx does not serve it.
  if (!planned) warn(plan, tlsUnchecked(check), 'operator');
  return planned ?? [];
}

/** Returns the root that expires last, because the file may also have the one that it replaces. */
function checkCa(plan: Plan, ca: string): TlsExpiry[] {
  const certificates = parseCertificates(ca);
  const trusted = listTrusted(plan.machine, ca);
  if (!certificates.some((certificate) => buildPath([certificate], trusted).isComplete))
    plan.warnings.push(
      'the file of --ca has no root certificate, and an intermediate alone verifies nothing; add the root to that file',
    );
  return certificates
    .filter(isSelfSigned)
    .map((root) => getExpiry('root', root))
    .sort((a, b) => b.expiresMs - a.expiresMs)
    .slice(0, 1);
}
