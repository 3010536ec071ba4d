/**
 * The `fleet freshness` commands. A freshness statement confirms that the policy and roster are current. It is signed
 * by the authority or by an online key that the authority has delegated to.
 */
import { pause } from '@secagg/client';
import { getErrorMessage } from '@secagg/host';
import { freshnessKeyMessage } from '@secagg/schema';
import {
  describeStatement,
  HOUR_MS,
  getStatementLifetime,
  signNextRoster,
  signStatement,
} from '../authority/signing/documents';
import { command, group } from '../command';
import { coordinatorOption, fleetDir, WITH_OR_WITHOUT_KEY } from '../authority/directory/fleet-lookup';
import { positive, positiveCount, publicKey, serviceUrl } from '../parse';
import { published, publishTo, signAndPublish } from '../authority/publishing/publish';
import { tokenFile } from '../services';
import { readDelegation, describeKey, lend, renewStatement } from '../authority/signing/online-key';

/** Renewal attempts per statement lifetime, so that some can fail without harm. */
const RENEWALS = 4;

export const freshnessCommand = () =>
  group(
    'freshness',
    'manage freshness statements, which confirm that the policy and roster are current',
    command('sign', "sign a statement with the authority's key; fleet init, policy and roster also do this")
      .option('--hours <n>', "hours until the statement expires (default: the policy's maximum age)", positive)
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .action(({ dir: directory, hours }) =>
        directory.withLock(() => signStatement(directory, getStatementLifetime(directory, hours))),
      ),
    command('lend', 'authorise an online key to sign statements while the authority stays offline')
      .option('--public-key <hex>', 'public key generated elsewhere (default: generate freshness.key here)', publicKey)
      .option('--days <n>', 'days until the key expires', positiveCount, 90)
      .option(
        '--max-hours <n>',
        "maximum lifetime of its statements in hours (default: the policy's maximum age)",
        positive,
      )
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .action(({ dir: directory, ...terms }) => directory.withLock(() => lend(directory, terms))),
    command(
      'renew',
      'sign a statement with the online key and send it to coordinators and router-nodes; repeats with --every',
    )
      .argument('[urls...]', 'URLs of coordinators and router-nodes')
      .option('--key <file>', 'online key file (default: freshness.key in the fleet directory)')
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
      .action(async (given, { dir: directory, key, hours, every, tokenFile: token }, output) => {
        const urls = given.map(serviceUrl);
        const once = async () => {
          const { lifetimeMs, statement } = await directory.withLock(() => renewStatement(directory, key, hours));
          const outcomes = await publishTo(urls, { freshness: directory.freshness() }, token);
          return { lifetimeMs, done: { ...statement, published: urls.length > 0 ? outcomes : undefined } };
        };
        if (every === undefined) return published((await once()).done);
        for (;;) {
          let lifetimeMs = HOUR_MS;
          try {
            const renewal = await once();
            ({ lifetimeMs } = renewal);
            output.print(renewal.done);
          } catch (error) {
            output.err(getErrorMessage(error));
          }
          await pause(every === true ? lifetimeMs / RENEWALS : every * HOUR_MS);
        }
      }),
    command('revoke', 'revoke the online key and publish a roster that invalidates its statements')
      .option(...coordinatorOption)
      .addOption(fleetDir())
      .action(({ dir: directory, coordinator }) => {
        const { serial } = freshnessKeyMessage.decode(readDelegation(directory).body);
        return signAndPublish(directory, coordinator, () => {
          directory.revoke([serial]);
          signNextRoster(directory);
          return { revoked: serial };
        });
      }),
    command('show', 'show the latest statement and the online key')
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .action(({ dir: directory }) => {
        const [proof, key] = [directory.freshness(), directory.document('freshness-key')];
        return { statement: proof ? describeStatement(proof) : null, key: key ? describeKey(key) : null };
      }),
  );
