/** Chooses between copies of the site's certificate and key, and links to certbot's files. */
import { lstatSync, readlinkSync } from 'node:fs';
import { readServerIdentity, type ServerIdentity, toPem } from '../certificates';
import { type Plan } from '../plan';
import { adviseOnCertbot, findLivePaths, type LivePaths, planRenewalHook, RENEWAL_HOOK } from './certbot';

export const TLS_DIRECTORY = '/etc/nginx/tls';

/** A file without content is deleted. */
export type SiteFile = readonly [path: string, content: string | { readonly target: string } | undefined, mode: number];

export const locateTlsFiles = (host: string): string[] =>
  ['pem', 'key'].map((extension) => `${TLS_DIRECTORY}/${host}.${extension}`);

/** Returns the host for which an installation has named the files of a site, even if the site has been edited. */
const findHost = (site: string): string | undefined =>
  new RegExp(`^\\s*ssl_certificate\\s+${TLS_DIRECTORY}/([\\w.-]+)\\.pem;`, 'm').exec(site)?.[1];

const readLink = ({ machine }: Plan, path: string): string | undefined =>
  lstatSync(machine.at(path), { throwIfNoEntry: false })?.isSymbolicLink() ? readlinkSync(machine.at(path)) : undefined;

export const listLinks = (plan: Plan, live: LivePaths, paths: readonly string[]): SiteFile[] =>
  paths.flatMap((path, index): SiteFile[] =>
    readLink(plan, path) === plan.machine.at(live[index]) ? [] : [[path, { target: live[index] }, 0]],
  );

/** Returns certbot's paths if both of the site's files are links to them. */
function findFollowed(plan: Plan, host: string): LivePaths | undefined {
  const paths = locateTlsFiles(host);
  const live = findLivePaths(plan, plan.machine.at(paths[0]));
  return live && listLinks(plan, live, paths).length === 0 ? live : undefined;
}

/** Replaces both files or neither. If one remained a link to an ACME client's file, a renewal would separate them. */
export function listCopies(plan: Plan, identity: ServerIdentity, paths: readonly string[]): SiteFile[] {
  const [certificate, key] = paths.map((path) => plan.machine.at(path));
  const chain = toPem(identity.certificates);
  try {
    const installed = readServerIdentity(identity.host, certificate, key);
    if (toPem(installed.certificates) === chain && !findLivePaths(plan, certificate)) return [];
  } catch {
    // The installed files are missing or no longer valid.
  }
  for (const path of paths)
    if (readLink(plan, path))
      plan.warnings.push(`a copy replaces the link ${path}, so repeat this command after every renewal`);
  return [
    [paths[0], chain, 0o600],
    [paths[1], identity.key, 0o600],
  ];
}

/** @param live certbot's paths, if the site's files are links to them */
export function planRenewal(plan: Plan, host: string, live: LivePaths | undefined): void {
  plan.tlsRenewal = live ? 'certbot' : 'manual';
  if (live) return planRenewalHook(plan, live);
  plan.remove(RENEWAL_HOOK);
  const advice = adviseOnCertbot(plan, host);
  if (advice) plan.warnings.push(advice);
}

/** Retains the certificate of an installed site, whose links the operator may have made by hand. */
export function planRenewalUpgrade(plan: Plan, site: string): void {
  const host = findHost(site);
  if (host) planRenewal(plan, host, findFollowed(plan, host));
}

/** Returns the site's links to certbot's files, unless another part of nginx's configuration uses them. */
export function listUnusedLinks(plan: Plan, site: string, configuration: string): string[] {
  const host = findHost(site);
  if (!host) return [];
  const paths = locateTlsFiles(host);
  const isUnused = (path: string): boolean => configuration.split(path).length === site.split(path).length;
  return findFollowed(plan, host) && paths.every(isUnused) ? paths : [];
}
