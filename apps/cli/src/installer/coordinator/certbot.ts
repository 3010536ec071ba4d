/** Lets the nginx site follow a certificate that certbot renews, through two links and a hook that reloads nginx. */
import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { shellQuote } from '@secagg/host/shell-quote';
import { readAuthorities } from '@secagg/host/tls/certificate-path';
import { isValidFor } from '../certificates';
import { type Plan } from '../plan';
import { formatCommand } from '../../system/machine';

const LIVE = '/etc/letsencrypt/live';
export const RENEWAL_HOOK = '/etc/letsencrypt/renewal-hooks/deploy/secagg-reload-nginx';

/** The paths of one certificate in certbot's directory `live`, which stay the same after a renewal. */
export type LivePaths = readonly [certificate: string, key: string];

function listLivePaths(plan: Plan, name: string): LivePaths[] {
  const directories = plan.exists(LIVE) ? readdirSync(plan.machine.at(LIVE)).sort() : [];
  return directories
    .map((directory): LivePaths => [`${LIVE}/${directory}/${name}`, `${LIVE}/${directory}/privkey.pem`])
    .filter((paths) => paths.every((path) => plan.exists(path)));
}

/** Recognises certbot's current certificate under any path, such as a relative one or a link. */
export function findLivePaths(plan: Plan, file: string): LivePaths | undefined {
  if (!existsSync(file)) return undefined;
  return ['fullchain.pem', 'cert.pem']
    .flatMap((name) => listLivePaths(plan, name))
    .find(([certificate]) => realpathSync(plan.machine.at(certificate)) === realpathSync(file));
}

/** The hook does not run `secagg`, so it neither restarts the coordinator nor depends on the installed package. */
export function planRenewalHook(plan: Plan, [certificate]: LivePaths): void {
  const lines = [
    '#!/bin/sh',
    '# Makes nginx load the renewed certificate of the Secagg site. `secagg service remove coordinator` deletes this file.',
    `[ "\${RENEWED_LINEAGE##*/}" = ${shellQuote(basename(dirname(certificate)))} ] || exit 0`,
    'exec systemctl try-reload-or-restart nginx.service',
  ];
  plan.write(RENEWAL_HOOK, `${lines.join('\n')}\n`, 0o755);
}

/** Returns a warning if certbot has a certificate for the host. The caller knows that the site does not follow it. */
export function adviseOnCertbot(plan: Plan, host: string): string | undefined {
  const paths = listLivePaths(plan, 'fullchain.pem').find(([certificate]) => {
    const [leaf] = readAuthorities(plan.machine.at(certificate));
    return leaf && isValidFor(leaf, host) && Date.parse(leaf.validTo) > Date.now();
  });
  if (!paths) return undefined;
  const options = formatCommand(['--host', host, '--cert', paths[0], '--key', paths[1]]);
  return (
    `certbot has a certificate for ${host}, but its renewals do not reach the site; to change that, run:\n` +
    `secagg service install coordinator --no-start ${options}`
  );
}
