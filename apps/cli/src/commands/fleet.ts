/**
 * The `fleet` commands, run by the fleet authority. Signing works offline; `publish` needs the network but no private
 * key.
 */
import { existsSync } from 'node:fs';
import { parseServiceUrl } from '@secagg/client';
import { formatSuggestion } from '@secagg/host';
import { type Role } from '@secagg/schema';
import { certify, changePolicy, DAY_MS, listUnrevoked, signNextRoster } from '../authority/signing/documents';
import { command, group } from '../command';
import { signRequests } from '../authority/membership/approval-steps';
import { warnAboutMembership } from '../authority/membership/membership';
import { importSigned } from '../authority/membership/offline-transfer';
import { type FleetDirectory } from '../authority/directory/fleet-directory';
import { coordinatorOption, coordinatorUrl, fleetDir } from '../authority/directory/fleet-lookup';
import { addWarnings, CommandError, UsageError } from '../output';
import { collectList, list, oneOf, positiveCount, publicKey, serviceUrl, parseText } from '../parse';
import { published, publishDirectory, signAndPublish } from '../authority/publishing/publish';
import { listDropped, fetchPublishedFleet, mergePublished } from '../authority/publishing/published-fleet';
import { tokenFile } from '../services';
import { checkColluders } from '../authority/policy/colluders';
import { fleetHandOverCommand } from './fleet-hand-over';
import { fleetInitCommand } from './fleet-init';
import { fleetMaintainCommand } from './fleet-maintain';
import { fleetPolicyCommand } from './fleet-policy';
import { fleetSamplingCommand } from './fleet-sampling';
import { fleetShowCommand } from './fleet-show';
import { fleetUpCommand } from './fleet-up';
import { fleetUpgradeCommand } from './fleet-upgrade';
import { freshnessCommand } from './freshness';

export const fleetCommand = () =>
  group(
    'fleet',
    "manage the fleet's certificates, roster and policy as its authority",
    fleetUpCommand(),
    fleetInitCommand(),
    fleetMaintainCommand(),
    fleetPolicyCommand(),
    command('issue', 'issue a certificate to a party')
      .argument('<id>', 'a-z 0-9 . _ -')
      .requiredOption('--roles <roles>', 'one or more of router, committee, coordinator, operator', (text) =>
        list(text).map(oneOf<Role>('router', 'committee', 'coordinator', 'operator')),
      )
      .option(
        '--public-key <hex>',
        'public key that the party generated with secagg identity (default: generate a key here)',
        publicKey,
      )
      .option('--organisation <name>', 'organisation that runs the party (default: the fleet name)')
      .option('--days <n>', 'days until the certificate expires', positiveCount, 365)
      .addOption(fleetDir())
      .action((id, { dir: directory, roles, days, ...given }) =>
        directory.withLock(() => {
          if (listUnrevoked(directory).some((certificate) => certificate.id === id))
            throw new CommandError(
              `${id} already has a certificate; revoke it first: secagg fleet roster --revoke ${id}`,
            );
          const authority = directory.authority();
          const { organisation = authority.fleet } = given;
          const key = given.publicKey ? { publicKey: given.publicKey, secretKey: undefined } : directory.partyKey(id);
          const subject = { id, roles, publicKey: key.publicKey, organisation };
          const { serial, path } = certify(directory, authority, subject, days, key.secretKey);
          return { id, serial, folder: path };
        }),
      ),
    command('roster', 'sign the next version of the roster, with all certificates issued so far')
      .option('--revoke <ids>', 'parties whose certificates to revoke', collectList)
      .option('--days <n>', 'days until the roster expires', positiveCount, 365)
      .addOption(fleetDir())
      .action(({ dir: directory, days, revoke }) =>
        directory.withLock(() =>
          addWarnings(signNextRoster(directory, revoke, days), revoke ? warnAboutMembership(directory) : []),
        ),
      ),
    command('publish', 'send the policy, roster and freshness statement to coordinators and router-nodes')
      .argument('[urls...]', "URLs of coordinators and router-nodes (default: the fleet's coordinator)")
      .option('--signed <file>', 'first import the documents in this file, written by `secagg fleet sign`')
      .addOption(fleetDir())
      .addOption(tokenFile())
      .action((urls, { dir: directory, signed, tokenFile: token }) => {
        const wanted = urls.length > 0 ? urls.map(serviceUrl) : [coordinatorUrl(undefined, directory)];
        return directory.withLock(async () => {
          if (signed !== undefined) importSigned(signed, directory);
          checkColluders(directory.policy());
          // A token implies that the target is a node, which follows the coordinator's documents, so no check is
          // needed.
          if (token === undefined) await Promise.all(wanted.map((url) => keepAdmitted(directory, url)));
          return published(await publishDirectory(directory, wanted, token));
        });
      }),
    command(
      'sign',
      "issue certificates from a file of requests and sign the roster; run this on the authority's machine",
    )
      .argument('<file>', 'requests file, written by `secagg routers approve` on a machine without authority.key')
      .argument('[names...]', 'parties to approve; use name=key to require a specific public key')
      .option('--all', 'approve every valid request in the file')
      .option('--days <n>', 'days until the certificates expire', positiveCount, 365)
      .option('--out <file>', 'file to write the signed documents to', parseText, 'signed.json')
      .addOption(fleetDir())
      .action((file, names, options) => signRequests(file, { ...options, names })),
    command('coordinator', 'set the coordinator URL that invitations and other commands use by default')
      .argument('<url>', 'URL of the coordinator', serviceUrl)
      .addOption(fleetDir())
      .action(async (url, { dir: directory }) => {
        await directory.withLock(() => directory.writeRecord({ ...directory.record(), coordinator: url }));
        return { coordinator: parseServiceUrl(url).shown };
      }),
    command('renew', 'renew and publish certificates, policy and roster, valid from today; revokes nothing')
      .argument('[names...]', 'parties to renew (default: all unrevoked certificates, and the policy)')
      .option('--public-key <hex>', 'new public key for a single party, from secagg identity next', publicKey)
      .option('--days <n>', 'days until the renewed documents expire', positiveCount, 365)
      .option(...coordinatorOption)
      .option('--no-publish', 'sign without publishing')
      .addOption(fleetDir())
      .action((names, { dir: directory, days, coordinator, publish, publicKey: next }) => {
        if (next && names.length !== 1) throw new UsageError('--public-key requires exactly one party name');
        const sign = () => signRenewals(directory, names, days, next);
        return publish ? signAndPublish(directory, coordinator, sign) : directory.withLock(sign);
      }),
    fleetUpgradeCommand(),
    fleetSamplingCommand(),
    fleetHandOverCommand(),
    fleetShowCommand(),
    freshnessCommand(),
  );

/** Ensures that the roster does not drop a party that was admitted from another copy of the fleet directory. */
async function keepAdmitted(directory: FleetDirectory, url: string): Promise<void> {
  const found = await fetchPublishedFleet(directory, url);
  const dropped = found ? listDropped(directory, found, Date.now()) : [];
  if (!found || dropped.length === 0) return;
  if (!existsSync(directory.at('authority.key')))
    throw new CommandError(
      `${dropped.join(', ')}: on the published roster, but missing from this one and not revoked; add ` +
        'their certificates to parties/ and sign the roster again, or revoke them',
    );
  mergePublished(directory, found);
  signNextRoster(directory);
}

/**
 * Reissues certificates with new serial numbers and later expiry dates, without revoking the old ones. The keys stay
 * the same unless `next` is given.
 */
function signRenewals(directory: FleetDirectory, names: readonly string[], days: number, next?: Uint8Array) {
  const authority = directory.authority();
  const renewable = listUnrevoked(directory);
  const ids = renewable.map(({ id }) => id);
  const unknown = names.find((name) => !ids.some((id) => id === name));
  if (unknown !== undefined)
    throw new CommandError(`${unknown} has no certificate to renew${formatSuggestion(unknown, ids)}`);
  const chosen = renewable.filter(({ id }) => names.length === 0 || names.includes(id));
  for (const { id, roles, organisation, public_key } of chosen)
    certify(directory, authority, { id, roles, organisation, publicKey: next ?? public_key }, days);
  const untilMs = Date.now() + days * DAY_MS;
  if (names.length === 0) changePolicy(directory, authority, { not_after_ms: untilMs });
  signNextRoster(directory);
  return { renewed: chosen.map(({ id }) => id), until: new Date(untilMs).toISOString() };
}
