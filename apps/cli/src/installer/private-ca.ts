/** Makes the services and later login shells trust a private certificate authority (CA). */
import { statSync } from 'node:fs';
import { CommandError } from '../output';
import { UNIT_DIRECTORY } from './layout';
import { type Plan } from './plan';

export const CA_FILE = '/etc/ssl/secagg-ca.pem';
export const CA_PROFILE = '/etc/profile.d/secagg.sh';
/** systemd applies this drop-in to every service whose name starts with `secagg-`. */
const DROP_IN = `${UNIT_DIRECTORY}/secagg-.service.d/ca.conf`;
const ASSIGNMENT = `NODE_EXTRA_CA_CERTS=${CA_FILE}`;

/** Returns true if the services can already read exactly these certificates. */
export const hasCa = (plan: Plan, certificates: string): boolean =>
  plan.hasContent(CA_FILE, certificates) && (statSync(plan.machine.at(CA_FILE)).mode & 0o004) !== 0;

/** @param trustedFile the value of NODE_EXTRA_CA_CERTS that the service already has */
export function planPrivateCa(plan: Plan, certificates: string, trustedFile: string | undefined): void {
  if (trustedFile && trustedFile !== CA_FILE)
    throw new CommandError(
      `the service's NODE_EXTRA_CA_CERTS already names ${trustedFile}; add the certificate to that file, and omit --ca`,
    );
  if (plan.exists(CA_FILE) && !plan.hasContent(CA_FILE, certificates))
    plan.warnings.push(`--ca replaces the certificates in ${CA_FILE}, which all Secagg services on this machine use`);
  plan.write(CA_FILE, certificates, 0o644);
  planLines(plan, DROP_IN, `[Service]\nEnvironment=${ASSIGNMENT}\n`);
  planLines(plan, CA_PROFILE, `export ${ASSIGNMENT}\n`);
}

function planLines(plan: Plan, path: string, lines: string): void {
  const before = plan.read(path);
  if (!before?.includes(lines))
    plan.edit(path, before ? `${before}\n${lines}` : lines, 'set NODE_EXTRA_CA_CERTS', 0o644);
}
