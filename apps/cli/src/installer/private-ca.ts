/** Installs the private certificate authority (CA) that the services and the commands trust for a coordinator. */
import { statSync } from 'node:fs';
import { INSTALLED_CA } from '@secagg/host/tls/served-chain';
import { CommandError } from '../base/output';
import { UNIT_DIRECTORY } from '../system/layout';
import { type Plan } from './plan';

export const CA_FILE = INSTALLED_CA;
/** Releases 0.15.0 and 0.16.0 set the variable here, for every program in a login shell. */
const PROFILE = '/etc/profile.d/secagg.sh';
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
  const lines = `[Service]\nEnvironment=${ASSIGNMENT}\n`;
  const before = plan.read(DROP_IN);
  if (!before?.includes(lines))
    plan.edit(DROP_IN, before ? `${before}\n${lines}` : lines, 'set NODE_EXTRA_CA_CERTS', 0o644);
}

/** Stops login shells from trusting the fleet's CA for every host. The file remains, because scripts may source it. */
export function planProfileCleanup(plan: Plan): void {
  const lines = plan.read(PROFILE)?.split(/(?<=\n)/) ?? [];
  const others = lines.filter((line) => line.trim() !== `export ${ASSIGNMENT}`);
  if (others.length === lines.length) return;
  plan.edit(PROFILE, others.join(''), 'remove NODE_EXTRA_CA_CERTS', 0o644);
  plan.warnings.push(
    `new login shells no longer trust ${CA_FILE}, because that applied to every host; secagg commands still trust it ` +
      `for the coordinator, but other programs, including those that use Secagg's library, must now set ${ASSIGNMENT} themselves`,
  );
}
