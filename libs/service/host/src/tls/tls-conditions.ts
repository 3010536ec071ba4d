/** Declares the conditions of the coordinator's TLS certificate, which the services and the commands all report. */
import { defineCondition } from '@secagg/conditions/condition';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { settingName } from '../settings/setting';

interface Ending {
  readonly expiresMs: number;
  readonly nowMs: number;
}

/** Returns a phrase such as "expires at 2027-01-05T10:00:00.000Z, in 30 hours". */
export function describeExpiry({ expiresMs, nowMs }: Ending): string {
  const time = new Date(expiresMs).toISOString();
  if (nowMs > expiresMs) return `expired at ${time}`;
  return `expires at ${time}, in ${formatDuration(expiresMs - nowMs, 'elapsed')}`;
}

export const tlsCertificateEnds = defineCondition<Ending & { readonly isIntermediate: boolean }>({
  reason: 'tls_certificate_ends',
  title: 'The TLS certificate needs renewal',
  summary: "The coordinator's TLS certificate, or an intermediate one, [expires soon](alerts.md#secaggtlsendssoon).",
  severity: 'due',
  detail: (facts) =>
    `${facts.isIntermediate ? "an intermediate certificate in the coordinator's TLS chain" : "the coordinator's TLS certificate"} ` +
    `${describeExpiry(facts)}; no node can connect after that time`,
  remedies: () => [
    {
      actor: 'operator',
      text:
        'renew the certificate with its chain, and check that the proxy has loaded it ' +
        '(docs/reference/services.md, "The TLS certificate")',
    },
  ],
});

export const tlsCaEnds = defineCondition<Ending & { readonly owner: 'node_owner' | 'operator' }>({
  reason: 'tls_ca_ends',
  title: 'The root certificate needs renewal',
  summary: "The root certificate of the coordinator's TLS chain [expires soon](alerts.md#secaggtlsendssoon).",
  severity: 'due',
  detail: (facts) =>
    `the trusted root certificate of the coordinator's TLS chain ${describeExpiry(facts)}; ` +
    'a client that has only this copy cannot connect after that time',
  remedies: ({ owner }) => [
    { actor: 'operator', text: "renew the certificate authority's certificate, and send it to every member" },
    {
      actor: owner,
      text:
        "then repeat each service's installation with the new file as --ca, or update the file that " +
        `${settingName('coordinatorCaFile')} or NODE_EXTRA_CA_CERTS names and restart the service`,
    },
  ],
});

export const tlsUnchecked = defineCondition<{ readonly cause: string }>({
  reason: 'tls_unchecked',
  title: 'The TLS certificate cannot be checked',
  summary: "The certificate of the coordinator's nginx site cannot be checked.",
  severity: 'note',
  detail: ({ cause }) => `cannot check when the TLS certificate of the nginx site expires: ${cause}`,
  remedies: () => [{ actor: 'operator', text: 'check that nginx is running, and that every user can read the site' }],
});

/** `file` is undefined if the reader may not see the server's paths. */
export const tlsFileMissing = defineCondition<{ readonly file: string | undefined }>({
  reason: 'tls_file_missing',
  title: 'A TLS file is missing',
  summary:
    "The certificate or key of the coordinator's nginx site [has been deleted](services.md#the-tls-certificate).",
  severity: 'due',
  detail: ({ file = 'a TLS file' }) =>
    `the nginx site needs ${file}, which has been deleted or links to a certificate that certbot no longer has; ` +
    'nginx cannot start or reload without it',
  remedies: () => [
    {
      actor: 'operator',
      text:
        "obtain a certificate, and repeat the coordinator's installation with --host, --cert and --key before nginx " +
        'restarts (docs/reference/services.md, "The TLS certificate")',
    },
  ],
});
