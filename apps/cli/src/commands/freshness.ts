/**
 * The `fleet freshness` commands. A freshness statement confirms that the policy and roster are current. It is signed
 * by the authority or by an online key that the authority has delegated to.
 */
import { pause } from '@secagg/client';
import { generateIdentityKey, identityPublicKey, wipe } from '@secagg/crypto';
import { getErrorMessage, systemRandom } from '@secagg/host';
import { hex, lendFreshnessKey, sameBytes, signFreshnessWithKey } from '@secagg/protocol';
import { freshnessKeyMessage, rosterMessage, type Signed } from '@secagg/schema';
import {
  DAY_MS,
  describeStatement,
  HOUR_MS,
  getStatementLifetime,
  signNextRoster,
  signStatement,
  writeStatement,
} from '../authority/signing/documents';
import { command, group } from '../command';
import { readSecret, replaceSecret } from '../files';
import { type FleetDirectory } from '../authority/directory/fleet-directory';
import { coordinatorOption, fleetDir, WITH_OR_WITHOUT_KEY } from '../authority/directory/fleet-lookup';
import { CommandError } from '../output';
import { positive, positiveCount, publicKey, serviceUrl } from '../parse';
import { published, publishTo, signAndPublish } from '../authority/publishing/publish';
import { tokenFile } from '../services';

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
            output.out(JSON.stringify(renewal.done, null, 2));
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

function readDelegation(directory: FleetDirectory): Signed {
  const key = directory.document('freshness-key');
  if (!key)
    throw new CommandError(`${directory.path} has no freshness-key.cbor; create one with secagg fleet freshness lend`);
  return key;
}

function describeKey(signed: Signed): object {
  const { serial, not_after_ms, max_lifetime_ms, public_key } = freshnessKeyMessage.decode(signed.body);
  return {
    serial,
    public_key: hex(public_key),
    ends_at: new Date(not_after_ms).toISOString(),
    max_hours: max_lifetime_ms / HOUR_MS,
  };
}

function lend(
  directory: FleetDirectory,
  { publicKey: given, days, maxHours }: { publicKey?: Uint8Array; days: number; maxHours?: number },
): object {
  const authority = directory.authority();
  const record = directory.record();
  const made = given ? undefined : generateIdentityKey(systemRandom);
  const nowMs = Date.now();
  const key = lendFreshnessKey(authority, {
    serial: record.next_serial,
    publicKey: given ?? (made as { publicKey: Uint8Array }).publicKey,
    notBeforeMs: nowMs,
    notAfterMs: nowMs + days * DAY_MS,
    maxLifetimeMs: Math.round(getStatementLifetime(directory, maxHours)),
  });
  // Persist the counter first, so that a serial number is never reused.
  directory.writeRecord({ ...record, next_serial: record.next_serial + 1 });
  if (made) replaceSecret(directory.at('freshness.key'), made.secretKey);
  directory.writeDocument('freshness-key', key);
  wipe(made?.secretKey);
  return {
    ...describeKey(key),
    carry: ['policy.cbor', 'roster.cbor', 'authority.pub', 'freshness-key.cbor', ...(made ? ['freshness.key'] : [])],
  };
}

/** Signs a statement with the online key in `file`. */
function renewStatement(directory: FleetDirectory, file = directory.at('freshness.key'), hours?: number) {
  const documents = directory.documents();
  const key = readDelegation(directory);
  const { fleet, serial, not_after_ms, max_lifetime_ms, public_key } = freshnessKeyMessage.decode(key.body);
  const ended = (what: string) =>
    new CommandError(`the online key ${what}; authorise a new one with secagg fleet freshness lend`);
  if (rosterMessage.decode(documents.roster.body).revoked_serials.includes(serial)) throw ended('was revoked');
  const secretKey = readSecret(file);
  try {
    if (!sameBytes(identityPublicKey(secretKey), public_key))
      throw new CommandError('the key is not the one that freshness-key.cbor authorises');
    const issuedAtMs = Date.now();
    const lifetimeMs = Math.min(getStatementLifetime(directory, hours), max_lifetime_ms, not_after_ms - issuedAtMs);
    if (lifetimeMs <= 0) throw ended(`has expired (${new Date(not_after_ms).toISOString()})`);
    const terms = { issuedAtMs, notAfterMs: Math.floor(issuedAtMs + lifetimeMs) };
    const proof = signFreshnessWithKey(directory.publicKey(), fleet, { key, secretKey }, documents, terms);
    return { lifetimeMs, statement: writeStatement(directory, proof) };
  } finally {
    wipe(secretKey);
  }
}
