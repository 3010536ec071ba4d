/**
 * The `fleet` commands, run by the fleet authority. Signing works offline; `publish` needs the network but no private
 * key.
 */
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { type Role } from '@secagg/schema/internal/messages/fleet';
import { signNextRoster } from '../authority/signing/documents';
import { command, group } from './command';
import { signRequests } from '../authority/membership/approval-steps';
import { warnAboutMembership } from '../authority/membership/membership';
import { allowHttpOption, checkEncrypted } from '../fleet-directory/coordinator-url';
import { coordinatorUrl } from '../fleet-directory/fleet-lookup';
import { addWarnings, UsageError } from '../base/output';
import { choiceList, collect, parseText, positiveCount, publicKey, serviceUrl, wordList } from '../base/parse';
import { signAndPublish } from '../authority/publishing/publish';
import { tokenFile } from '../requests/clients';
import { fleetHandOverCommand } from './fleet-hand-over';
import { fleetInitCommand } from './fleet-init';
import { fleetMaintainCommand } from './fleet-maintain';
import { fleetPolicyCommand } from './fleet-policy';
import { fleetShowCommand } from './fleet-show';
import { fleetUpCommand } from './fleet-up';
import { fleetUpgradeCommand } from './fleet-upgrade';
import { freshnessCommand } from './freshness';
import { signRenewals, certifyParty } from '../authority/membership/certificates';
import { checkAndPublish } from '../authority/publishing/checked-publication';
import { FLEET_FORMS } from '../terminal/forms/fleet';
import { coordinatorOption, fleetDir } from '../fleet-directory/fleet-options';
import { inputFile, outputFile, several, withRole } from '../base/parameter-roles';

export const fleetCommand = () =>
  group(
    'fleet',
    "manage the fleet's certificates, roster and policy as its authority",
    fleetUpCommand(),
    fleetInitCommand(),
    fleetMaintainCommand(),
    fleetPolicyCommand(),
    command('issue', 'issue a certificate to a party', FLEET_FORMS['fleet issue'])
      .argument('<id>', 'a-z 0-9 . _ -')
      .requiredOption(
        '--roles <roles>',
        'one or more of router, committee, coordinator, operator',
        choiceList<Role>('router', 'committee', 'coordinator', 'operator'),
      )
      .option(
        '--public-key <hex>',
        'public key that the party generated with secagg identity (default: generate a key here)',
        publicKey,
      )
      .option('--organisation <name>', 'organisation that runs the party (default: the fleet name)')
      .option('--days <n>', 'days until the certificate expires', positiveCount, 365)
      .addOption(fleetDir())
      .action((id, options, _output, { fleet }) => certifyParty(fleet, id, options)),
    command(
      'roster',
      'sign the next version of the roster, with all certificates issued so far',
      FLEET_FORMS['fleet roster'],
    )
      .option('--revoke <ids>', 'parties whose certificates to revoke', collect(wordList))
      .option('--days <n>', 'days until the roster expires', positiveCount, 365)
      .addOption(fleetDir())
      .action(({ days, revoke }, _output, { fleet }) =>
        fleet.withLock(() =>
          addWarnings(signNextRoster(fleet, revoke, days), revoke ? warnAboutMembership(fleet) : []),
        ),
      ),
    command(
      'publish',
      'send the policy, roster and freshness statement to coordinators and router-nodes',
      FLEET_FORMS['fleet publish'],
    )
      .argument(
        '[urls...]',
        "URLs of coordinators and router-nodes (default: the fleet's coordinator)",
        withRole('destination', several(parseText)),
      )
      .option('--signed <file>', 'first import the documents in this file, written by `secagg fleet sign`', inputFile)
      .addOption(fleetDir())
      .addOption(tokenFile())
      .action((urls, { signed, tokenFile: token }, _output, { fleet }) => {
        const wanted = urls.length > 0 ? urls.map(serviceUrl) : [coordinatorUrl(undefined, fleet)];
        return fleet.withLock(() => checkAndPublish(fleet, wanted, signed, token));
      }),
    command(
      'sign',
      "issue certificates from a file of requests and sign the roster; run this on the authority's machine",
      FLEET_FORMS['fleet sign'],
    )
      .argument(
        '<file>',
        'requests file, written by `secagg routers approve` on a machine without authority.key',
        inputFile,
      )
      .argument('[names...]', 'parties to approve; use name=key to require a specific public key')
      .option('--all', 'approve every valid request in the file')
      .option('--days <n>', 'days until the certificates expire', positiveCount, 365)
      .option('--out <file>', 'file to write the signed documents to', outputFile, 'signed.json')
      .addOption(fleetDir())
      .action((file, names, options, _output, { fleet }) => signRequests(fleet, file, { ...options, names })),
    command(
      'coordinator',
      'set the coordinator URL that invitations and other commands use by default',
      FLEET_FORMS['fleet coordinator'],
    )
      .argument('<url>', 'URL of the coordinator', withRole('value', serviceUrl))
      .option(...allowHttpOption)
      .addOption(fleetDir())
      .action(async (url, { allowHttp }, _output, { fleet }) => {
        checkEncrypted(url, { allowHttp });
        await fleet.withLock(() => fleet.writeRecord({ ...fleet.record(), coordinator: url }));
        return { coordinator: parseServiceUrl(url).shown };
      }),
    command(
      'renew',
      'renew and publish certificates, policy and roster, valid from today; revokes nothing',
      FLEET_FORMS['fleet renew'],
    )
      .argument('[names...]', 'parties to renew (default: all unrevoked certificates, and the policy)')
      .option('--public-key <hex>', 'new public key for a single party, from secagg identity next', publicKey)
      .option('--days <n>', 'days until the renewed documents expire', positiveCount, 365)
      .option(...coordinatorOption)
      .option('--no-publish', 'sign without publishing')
      .addOption(fleetDir())
      .action((names, { days, coordinator, publish, publicKey: next }, _output, { fleet }) => {
        if (next && names.length !== 1) throw new UsageError('--public-key requires exactly one party name');
        const sign = () => signRenewals(fleet, names, days, next);
        return publish ? signAndPublish(fleet, coordinator, sign) : fleet.withLock(sign);
      }),
    fleetUpgradeCommand(),
    fleetHandOverCommand(),
    fleetShowCommand(),
    freshnessCommand(),
  );
