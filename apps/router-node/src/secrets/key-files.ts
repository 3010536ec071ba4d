/** Reads the keys and other files that the node needs at start-up. Every error names the setting and the file. */
import { randomFillSync } from 'node:crypto';
import { existsSync } from 'node:fs';
import { type AtRest, generateIdentityKey } from '@secagg/crypto';
import { sealIdentityKey } from '@secagg/crypto/internal/at-rest';
import { secretBytes } from '@secagg/crypto/internal/wipe';
import { type AliasRules, NO_ALIASES, parseAliases } from '@secagg/gateway-formats/aliases';
import { Faults, FileTooLargeError, HostFault, describeFileError } from '@secagg/host/faults';
import {
  type IdentityFile,
  promoteNextIdentity,
  readIdentityFile,
  type StoreKey,
  systemRandom,
  takeStoreKey,
  writeNextIdentity,
} from '@secagg/host/identity-file';
import { readTokenFile } from '@secagg/host/key-file';
import { readLimitedFile } from '@secagg/host/limited-read';
import { type LoginEntry, readPublicKey, createCertificateReader } from '@secagg/host/public-files';
import { ConfigError } from '@secagg/host/settings/read-settings';
import { toVariableName } from '@secagg/host/settings/setting';
import { parseJsonFile } from '@secagg/host/settings/text-file';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { type FleetView, ownKey } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type Identity, sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type PartyId, SecaggError } from '@secagg/schema';
import { withoutNulls } from '@secagg/schema/internal/input';
import { type Config, named } from '../config';
import { createTokenLogins } from './token-file';

export interface StartFiles {
  readonly identity: IdentityFile;
  readonly authorityKey: Uint8Array;
  readonly storeKey?: StoreKey;
  /** Returns the current PEM contents of the certificate authority file. */
  readonly ca?: () => string;
  /** Lists the logins that the token currently allows. */
  readonly listLogins?: () => readonly LoginEntry[];
  readonly aliases: AliasRules;
}

/**
 * Reads all start-up files and removes the store key and the token from the environment. Throws one error that lists every problem.
 * @param repair may replace key files that the store key cannot decrypt
 */
export async function readStartFiles(
  config: Config,
  environment: Record<string, string | undefined>,
  warn: (problem: string) => void = () => undefined,
  repair?: (storeKey: AtRest) => void,
): Promise<StartFiles> {
  const { authorityKeyFile, coordinatorCaFile, parentTokenFile } = config;
  delete environment.SECAGG_TOKEN;
  const faults = new Faults();
  // Read both keys together, because a sealed identity key cannot be checked without the store key.
  const keys = await faults.attempt(() => readKeys(config, environment, warn, repair));
  const authorityKey = await faults.attempt(() =>
    // A standalone node trusts no authority. The private half of this key is discarded, so no document verifies.
    authorityKeyFile === undefined
      ? generateIdentityKey(systemRandom).publicKey
      : readPublicKey(named('authorityKeyFile'), authorityKeyFile),
  );
  const ca = await faults.attempt(() =>
    coordinatorCaFile === undefined
      ? undefined
      : createCertificateReader(named('coordinatorCaFile'), coordinatorCaFile, warn),
  );
  const listLogins = await faults.attempt(() => createTokenLogins(config, warn));
  if (parentTokenFile !== undefined)
    await faults.attempt(() => readTokenFile(named('parentTokenFile'), parentTokenFile, config.groupAccess));
  const aliases = await faults.attempt(() => readAliases(config.aliasesFile));
  faults.raise();
  return {
    ...(keys as NonNullable<typeof keys>),
    authorityKey: authorityKey as Uint8Array,
    ca,
    listLogins,
    aliases: aliases as AliasRules,
  };
}

function readKeys(
  { id, identityKeyFile, storeKeyFile, groupAccess }: Config,
  environment: Record<string, string | undefined>,
  warn: (problem: string) => void,
  repair: ((storeKey: AtRest) => void) | undefined,
): Pick<StartFiles, 'identity' | 'storeKey'> {
  const storeKey = takeStoreKey(environment, named('storeKeyFile'), storeKeyFile, groupAccess, warn);
  const read = () => readIdentityFile(named('identityKeyFile'), identityKeyFile, id, storeKey?.sealing, groupAccess);
  try {
    return { identity: read(), storeKey };
  } catch (error) {
    if (!storeKey || !repair) throw error;
    try {
      repair(storeKey.sealing);
    } catch {
      // Report the problem with the key file, which the owner must now solve.
      throw error;
    }
    return { identity: read(), storeKey };
  }
}

/** @throws {@link ConfigError} if the file cannot be read or does not contain valid aliases */
export function readAliases(path: string | undefined): AliasRules {
  if (path === undefined) return NO_ALIASES;
  const where = `aliasesFile (${toVariableName('aliasesFile')})`;
  try {
    return parseAliases(withoutNulls(parseJsonFile(readLimitedFile(path)), 2));
  } catch (error) {
    if (error instanceof InvalidValueError) throw new ConfigError(`${where}: ${path} ${error.message}`);
    if (error instanceof FileTooLargeError) throw new ConfigError(`${where}: ${error.message}`);
    if (error instanceof SecaggError) {
      const field = String(error.details.path);
      throw new ConfigError(`${where}: ${error.message}${field === '' ? '' : ` (${field})`}`);
    }
    const { code } = error as NodeJS.ErrnoException;
    if (code !== undefined) throw new ConfigError(`${where}: ${path} cannot be read: ${describeFileError(error)}`);
    throw error;
  }
}

const SEED_BYTES = 32;

/** The key of `identity.key`, followed by the key of `identity.key.next` if there is one. */
export type KeyList = readonly Uint8Array[];

/** The copy of the keys in the database, which recovery/key-backup.ts implements. */
interface KeyBackup {
  save(keys: KeyList): void;
  reconcile(inFiles: KeyList, isSealed: boolean, certified: Uint8Array | undefined): KeyList;
}

/**
 * Holds the node's identity keys. The node generates the next key before its certificate expires, and signs with
 * whichever key a round's documents name, so that rotation does not miss a round.
 */
export class OwnIdentity implements Identity {
  secretKey: Uint8Array;
  nextKey?: Uint8Array;
  private readonly isSealed: boolean;
  private backup: KeyBackup | undefined;

  /** @param storeKey seals the next key if the current key is sealed */
  constructor(
    readonly id: PartyId,
    private readonly path: string,
    { secretKey, nextKey, sealed }: IdentityFile,
    private readonly storeKey: AtRest | undefined,
  ) {
    this.secretKey = secretKey;
    if (nextKey) this.nextKey = nextKey;
    this.isSealed = sealed;
    this.seal = (seed) => (sealed && storeKey ? sealIdentityKey(storeKey, seed, id) : seed);
  }

  private readonly seal: (seed: Uint8Array) => Uint8Array;

  /** Adopts the keys in the database if the key files are outdated. Call this before anything uses the keys. */
  restoreFrom(backup: KeyBackup, view: FleetView | undefined): void {
    const certified = view?.certificates.get(this.id)?.public_key;
    const [secretKey, nextKey] = backup.reconcile(this.listKeys(), this.isSealed, certified);
    this.secretKey = secretKey;
    if (nextKey) this.nextKey = nextKey;
    else delete this.nextKey;
  }

  /** Copies the keys to the database, now and at every renewal. */
  backUpTo(backup: KeyBackup): void {
    this.backup = backup;
    backup.save(this.listKeys());
  }

  /**
   * Returns the key for the next certificate, after storing it durably in its file and in the database. Throws the file
   * system's error or `unavailable` if that fails.
   * Returns the current key if the files no longer contain it, because they may then belong to a replacement.
   */
  keyAfter(view: FleetView): Uint8Array {
    if (!this.reload(view)) return ownKey(view, this);
    if (this.nextKey && ownKey(view, this) === this.nextKey) {
      promoteNextIdentity(this.path);
      this.secretKey = this.nextKey;
      delete this.nextKey;
    }
    if (!this.nextKey) {
      const seed = randomFillSync(secretBytes(SEED_BYTES));
      writeNextIdentity(this.path, this.seal(seed));
      this.nextKey = seed;
    }
    this.backup?.save(this.listKeys());
    return this.nextKey;
  }

  private listKeys(): KeyList {
    return this.nextKey ? [this.secretKey, this.nextKey] : [this.secretKey];
  }

  /**
   * Adopts the keys in the files, which `secagg identity next` may have changed since the node started. Returns false,
   * and changes nothing, unless the files contain the key in use.
   */
  private reload(view: FleetView): boolean {
    if (!existsSync(this.path)) return true;
    let stored: IdentityFile;
    try {
      // The permissions were checked at startup.
      stored = readIdentityFile('identityKeyFile', this.path, this.id, this.storeKey, true);
    } catch (error) {
      if (error instanceof HostFault) return false;
      throw error;
    }
    if (!sameBytes(ownKey(view, { id: this.id, ...stored }), ownKey(view, this))) return false;
    this.secretKey = stored.secretKey;
    if (stored.nextKey) this.nextKey = stored.nextKey;
    else delete this.nextKey;
    return true;
  }
}
