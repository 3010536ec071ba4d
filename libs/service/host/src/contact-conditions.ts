/** Declares the causes of a failed request to the coordinator. Responses are unsigned, so each is only a hint. */
import { type ConditionType, defineCondition, type Remedy } from '@secagg/conditions/condition';
import { settingName as named } from './settings/setting';

const url = (): string => named('coordinatorUrl');

const defineContactCondition = (
  reason: string,
  title: string,
  summary: string,
  remedies: () => Remedy[],
): ConditionType<string> =>
  defineCondition({ reason, title, summary, severity: 'broken', detail: (error) => error, remedies });

/**
 * The remedy if nodes have later documents than the fleet directory. It has no command, because `fleet renew` would
 * readmit the revoked parties unless the revocations are repeated first.
 */
export const RAISE_VERSIONS: Remedy = {
  actor: 'authority',
  text:
    'if the fleet directory was also restored, repeat the later revocations and then raise the versions of the ' +
    'documents (docs/reference/recovery.md, "The coordinator and the fleet directory")',
};

export const CONTACT_CONDITIONS = {
  coordinator_unreachable: defineContactCondition(
    'coordinator_unreachable',
    'The coordinator is unreachable',
    'The coordinator does not respond.',
    () => [
      {
        actor: 'node_owner',
        text: `check ${url()}, the network with its name servers and any proxy, and that the coordinator is running`,
      },
    ],
  ),
  coordinator_tls: defineContactCondition(
    'coordinator_tls',
    'The TLS handshake fails',
    'The TLS handshake fails.',
    () => [{ actor: 'node_owner', text: `check the scheme and port in ${url()}, and the server's TLS requirements` }],
  ),
  coordinator_certificate: defineContactCondition(
    'coordinator_certificate',
    'The TLS certificate is not accepted',
    'The TLS certificate is untrusted, expired or for another name.',
    () => [
      {
        actor: 'node_owner',
        text:
          `if the CA is private or a proxy inspects TLS, add the CA's root certificate to ${named('coordinatorCaFile')}, or ` +
          "to NODE_EXTRA_CA_CERTS if that setting is absent, because the system's store is ignored",
      },
      { actor: 'node_owner', text: `if the certificate is for another name, use that name in ${url()}` },
      { actor: 'node_owner', text: "if a private CA's certificate has expired, replace this machine's copy" },
      {
        actor: 'operator',
        text: "send the server's certificate with its intermediates, and renew it if it has expired",
      },
    ],
  ),
  coordinator_not_secagg: defineContactCondition(
    'coordinator_not_secagg',
    'The server is not a coordinator',
    'The server at the URL is not a coordinator.',
    () => [
      {
        actor: 'node_owner',
        text: `check ${url()}, including its path prefix: the server at that URL is not a coordinator`,
      },
    ],
  ),
  coordinator_other_release: defineContactCondition(
    'coordinator_other_release',
    'The coordinator runs another release',
    'The documents have unknown fields.',
    () => [
      {
        actor: 'node_owner',
        text: 'upgrade this service if it is older than the coordinator, which sent unknown fields or values',
      },
      { actor: 'operator', text: 'upgrade the coordinator otherwise' },
    ],
  ),
  coordinator_other_fleet: defineContactCondition(
    'coordinator_other_fleet',
    'The coordinator serves another fleet',
    'Another authority signed the documents.',
    () => [
      {
        actor: 'node_owner',
        text:
          `check ${url()} and ${named('authorityKeyFile')}: they belong to different fleets, or the ` +
          'coordinator serves invalid documents',
      },
    ],
  ),
  coordinator_outdated: defineContactCondition(
    'coordinator_outdated',
    "The coordinator's documents are outdated",
    'The coordinator has old documents.',
    () => [
      {
        actor: 'operator',
        text:
          'publish the latest documents and a new freshness statement to the coordinator: ' +
          'its documents are outdated or expired',
      },
      RAISE_VERSIONS,
    ],
  ),
  coordinator_refuses: defineContactCondition(
    'coordinator_refuses',
    'The connection is rejected',
    'The coordinator or a proxy rejects the node.',
    () => [
      {
        actor: 'node_owner',
        text:
          'check the error message: a proxy may require credentials, or this party may be missing from the ' +
          "coordinator's roster",
      },
    ],
  ),
  coordinator_unavailable: defineContactCondition(
    'coordinator_unavailable',
    'The coordinator is unavailable',
    'The coordinator reports that it is unavailable or overloaded.',
    () => [{ actor: 'operator', text: 'check the coordinator: it reports that it is unavailable or overloaded' }],
  ),
};
