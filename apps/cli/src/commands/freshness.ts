/**
 * The `fleet freshness` commands. A freshness statement confirms that the policy and roster are current. It is signed
 * by the authority or by an online key that the authority has delegated to.
 */
import { describeStatement, getStatementLifetime, signStatement } from '../authority/signing/documents';
import { command, group } from './command';
import { parseText, positive, positiveCount, publicKey, serviceUrl } from '../base/parse';
import { tokenFile } from '../requests/clients';
import { describeKey, lend } from '../authority/signing/online-key';
import { renewAndPublish, revokeOnlineKey } from '../authority/publishing/freshness';
import { FLEET_FORMS } from '../terminal/forms/fleet';
import { coordinatorOption, fleetDir, WITH_OR_WITHOUT_KEY } from '../fleet-directory/fleet-options';
import { inputFile, several, withRole } from '../base/parameter-roles';
import { AUTHORITY, FLEET_RUNNER } from '../target/scope';

export const freshnessCommand = () =>
  group(
    'freshness',
    'manage freshness statements, which confirm that the policy and roster are current',
    command(
      'sign',
      "sign a statement with the authority's key; fleet init, policy and roster also do this",
      FLEET_FORMS['fleet freshness sign'],
    )
      .option('--hours <n>', "hours until the statement expires (default: the policy's maximum age)", positive)
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .action(({ hours }, _output, { fleet }) =>
        fleet.withLock(() => signStatement(fleet, getStatementLifetime(fleet, hours))),
      ),
    command(
      'lend',
      'authorise an online key to sign statements while the authority stays offline',
      FLEET_FORMS['fleet freshness lend'],
    )
      .option('--public-key <hex>', 'public key generated elsewhere (default: generate freshness.key here)', publicKey)
      .option('--days <n>', 'days until the key expires', positiveCount, 90)
      .option(
        '--max-hours <n>',
        "maximum lifetime of its statements in hours (default: the policy's maximum age)",
        positive,
      )
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .action((terms, _output, { fleet }) => fleet.withLock(() => lend(fleet, terms))),
    command(
      'renew',
      'sign a statement with the online key and send it to coordinators and router-nodes; repeats with --every',
      FLEET_FORMS['fleet freshness renew'],
      (words) => (words.has('every') ? FLEET_RUNNER : AUTHORITY),
    )
      .argument('[urls...]', 'URLs of coordinators and router-nodes', withRole('destination', several(parseText)))
      .option('--key <file>', 'online key file (default: freshness.key in the fleet directory)', inputFile)
      .option(
        '--hours <n>',
        'hours until a statement expires (default: the longest that the policy and key allow)',
        positive,
      )
      .option(
        '--every [hours]',
        "keep running and renew at this interval (default: a quarter of the statement's lifetime)",
        positive,
      )
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .addOption(tokenFile())
      .action((urls, options, output, { fleet }) => renewAndPublish(fleet, urls.map(serviceUrl), options, output)),
    command(
      'revoke',
      'revoke the online key and publish a roster that invalidates its statements',
      FLEET_FORMS['fleet freshness revoke'],
    )
      .option(...coordinatorOption)
      .addOption(fleetDir())
      .action(({ coordinator }, _output, { fleet }) => revokeOnlineKey(fleet, coordinator)),
    command('show', 'show the latest statement and the online key', FLEET_FORMS['fleet freshness show'])
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .action((_options, _output, { fleet }) => {
        const proof = fleet.freshness();
        const key = fleet.document('freshness-key');
        return { statement: proof ? describeStatement(proof) : null, key: key ? describeKey(key) : null };
      }),
  );
