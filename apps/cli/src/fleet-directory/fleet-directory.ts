/**
 * The fleet directory, which stays on the authority's machine. It contains:
 * - authority.key: the authority's private key, with mode 0600
 * - authority.pub: its public key in hexadecimal, for configuring new parties. Former keys are authority-1.pub and so
 *   on.
 * - fleet.json: the fleet's name, next serial number, revoked serial numbers, and cluster ids with their salts, with
 *   mode 0600
 * - fleet-extra.json: further fields of that record in an earlier release's directory, until the record is next written
 * - invitations.txt: the preapproved invitations, with mode 0600. With several owners, invitations/<id>.txt instead.
 * - policy.cbor, roster.cbor: the latest signed documents
 * - spending-history.json, deferred-admissions.json: see spending-history.ts and ../authority/maintainer/deferrals.ts
 * - cluster-choices.json: each cluster's owners and declined protections; see cluster-choices.ts
 * - revocation-history.json: the revocations by name; see revocation-history.ts
 * - own-record.json: what this copy has itself issued and revoked; see own-record.ts
 * - .lock: an empty file that a command locks while it changes the directory
 * - .maintainer.lock: an empty file that a running maintainer locks; see ../authority/maintainer/presence.ts
 * - freshness.cbor: the latest freshness statement
 * - freshness-key.cbor, freshness.key: the online key's delegation and private key, if there is one
 * - parties/<id>/: files to give to the party: certificate.cbor, authority.pub, and identity.key unless the party
 *   generated its own
 */
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { generateIdentityKey, identityPublicKey } from '@secagg/crypto/internal/identity';
import { renameDurably } from '@secagg/host/disk';
import { systemRandom } from '@secagg/host/identity-file';
import { decodeAuthorityKey } from '@secagg/protocol/internal/auditor/authority-key';
import { type Authority, handOver } from '@secagg/protocol/internal/core/fleet/authority';
import { type FleetDocuments } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { hex, signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type Certificate, type FleetPolicy, type FreshnessProof, SecaggError, type Signed } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import {
  certificateMessage,
  type HandOver,
  policyMessage,
  rosterMessage,
} from '@secagg/schema/internal/messages/fleet';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import type * as z from 'zod';
import { INVITATION_DIRECTORY, INVITATION_FILE } from '../invitation-format/invitation-file';
import {
  isWritten,
  jsonText,
  ignoreSecretsInGit,
  readJson,
  readSecret,
  replaceFile,
  replaceSecret,
  withFileLock,
  writeSecret,
  readBytes,
} from '../base/files';
import { CommandError } from '../base/output';
import { type SetUp } from '../node/local-set-up';
import { type FleetRecord, recordSchema } from './fleet-record';
import { addOwn, applyChange, type Issued, normaliseSerials, OWN_FILE, readOwn, writeOwn } from './own-record';
import { recordRenewals } from './revocation-history';
import { recordPolicy, recordRoster } from './spending-history';

const EXTRA_FILE = 'fleet-extra.json';
const extraSchema = recordSchema.pick({ invitations: true, policy_validity: true });

const authorityKeyText = (key: Uint8Array) => Buffer.from(`${hex(key)}\n`);

/** The documents that the authority signs. `freshness-key` is the delegation to an online key. */
type DocumentName = 'policy' | 'roster' | 'freshness-key';

export class FleetDirectory {
  /**
   * @param now the authority's clock in Unix milliseconds, for dating documents and checking their expiry
   * @param findService returns the local service whose key signs reads if the directory has no key
   */
  constructor(
    readonly path: string,
    readonly now: () => number = () => Date.now(),
    readonly findService?: () => SetUp,
  ) {}

  /** Runs a change under the directory's lock. Other commands wait until this one finishes or is killed. */
  withLock<T>(change: () => T | Promise<T>): Promise<T> {
    if (!existsSync(this.path) || this.belongsToParty()) throw this.createNoFleetError();
    return withFileLock(this.path, change);
  }

  /** Returns true for the directory of a node or another party, whose trusted key a new fleet would overwrite. */
  belongsToParty(): boolean {
    const has = (name: string): boolean => existsSync(this.at(name));
    return has('authority.pub') && !['authority.key', 'fleet.json', 'policy.cbor', 'roster.cbor'].some(has);
  }

  /** Returns false if the directory is new, or has only what an interrupted `fleet init` left. */
  isInitialised(): boolean {
    return (this.document('policy') !== undefined || this.certificates().length > 0) && !this.isUnfinished();
  }

  /** A fleet with recorded options is complete once its invitations are recorded. No node can have joined before. */
  private isUnfinished(): boolean {
    const record = this.findRecord();
    if (!record?.init_options || record.invitations) return false;
    return this.certificates().every(({ certificate: { id } }) => id === 'coordinator' || id === 'operator');
  }

  create(authority: Authority, options?: FleetRecord['init_options']): void {
    if (existsSync(this.at('authority.key')) && this.isInitialised())
      throw new CommandError(
        `${this.path} already contains a fleet authority; to create another fleet, pass another directory with --dir`,
      );
    if (this.isUnfinished())
      for (const name of [
        'parties',
        'policy.cbor',
        'roster.cbor',
        'freshness.cbor',
        INVITATION_FILE,
        INVITATION_DIRECTORY,
      ])
        rmSync(this.at(name), { recursive: true, force: true });
    rmSync(this.at(OWN_FILE), { force: true });
    rmSync(this.at('fleet.json'), { force: true });
    ignoreSecretsInGit(this.path, ['fleet.json']);
    replaceSecret(this.at('authority.key'), authority.secretKey);
    this.writeAuthorityKey(authority.publicKey);
    this.writeRecord({
      fleet: authority.fleet,
      next_serial: 1,
      revoked_serials: [],
      clusters: {},
      init_options: options,
    });
  }

  authority(): Authority {
    const secretKey = readSecret(this.at('authority.key'));
    const publicKey = identityPublicKey(secretKey);
    if (Buffer.compare(publicKey, this.publicKey()) !== 0)
      throw new CommandError(`authority.key and authority.pub in ${this.path} do not match`);
    return { fleet: this.record().fleet, publicKey, secretKey };
  }

  /**
   * Generates the next authority key, signs the hand-over to it, and replaces the current key. If it is interrupted,
   * the next call resumes it.
   */
  handOver(): void {
    const keyFile = this.at('authority.key');
    const nextFile = this.at('authority.key.next');
    if (!isWritten(nextFile)) writeSecret(nextFile, generateIdentityKey(systemRandom).secretKey);
    const record = this.record();
    const [from, to] = [keyFile, nextFile].map((file) => {
      const secretKey = readSecret(file);
      return { fleet: record.fleet, publicKey: identityPublicKey(secretKey), secretKey };
    });
    const before = record.hand_overs ?? [];
    // Signatures are deterministic, so a resumed hand-over produces the same link.
    const link = hex(encodeCanonical(handOver(from, to)));
    if (!before.includes(link)) this.writeRecord({ ...record, hand_overs: [...before, link] });
    const number = new Set([...before, link]).size;
    replaceFile(this.at(`authority-${number}.pub`), authorityKeyText(from.publicKey));
    this.writeAuthorityKey(to.publicKey);
    renameDurably(nextFile, keyFile);
  }

  /** Whether {@link handOver} was interrupted. */
  isHandingOver(): boolean {
    return existsSync(this.at('authority.key.next'));
  }

  /** Returns the chain of hand-overs that leads to the current authority key. */
  handOvers(): readonly HandOver[] {
    return (this.record().hand_overs ?? []).map((text) => decodeCanonical(Buffer.from(text, 'hex')) as HandOver);
  }

  writeAuthorityKey(publicKey: Uint8Array): void {
    replaceFile(this.at('authority.pub'), authorityKeyText(publicKey));
  }

  record(): FleetRecord {
    const record = this.findRecord();
    if (!record) throw this.createNoFleetError();
    return record;
  }

  /** Like {@link record}, but returns undefined if the directory contains no fleet. */
  findRecord(): FleetRecord | undefined {
    const path = this.at('fleet.json');
    if (!existsSync(path)) return undefined;
    const own = readOwn(this.path).issued ?? this.deriveIssued();
    return addOwn({ ...this.readExtra(), ...recordSchema.parse(readJson(path)) }, own);
  }

  /** Recovers the entries of an earlier release's directory, whose fleet.json another copy's may have replaced. */
  private deriveIssued(): Issued {
    const revoked = this.listSignedRevocations();
    const issued = this.certificates().map(({ certificate }) => certificate.serial);
    return { next_serial: Math.max(0, ...issued, ...revoked) + 1, revoked_serials: revoked };
  }

  /**
   * Returns the entries of the record that did not arrive in another copy's fleet.json. Earlier releases did not store
   * them, so in their directories these are the invitations and the revocations that the roster confirms.
   */
  ownRecord(): Issued {
    const { issued } = readOwn(this.path);
    if (issued) return issued;
    return { ...this.deriveIssued(), invitations: this.findRecord()?.invitations };
  }

  private readExtra(): z.infer<typeof extraSchema> {
    return existsSync(this.at(EXTRA_FILE)) ? extraSchema.parse(readJson(this.at(EXTRA_FILE))) : {};
  }

  private createNoFleetError(): CommandError {
    return new CommandError(
      this.belongsToParty()
        ? `${this.path} contains no fleet, but has the authority.pub that a node or another party trusts; unset SECAGG_FLEET_DIR, or pass another --dir`
        : `${this.path} contains no fleet; create one with secagg fleet init`,
    );
  }

  /** @param before the entries that differ from this record become the directory's own */
  writeRecord(record: FleetRecord, before: Issued | undefined = this.findRecord()): void {
    writeOwn(this.path, { issued: applyChange(this.ownRecord(), before, record) });
    replaceSecret(this.at('fleet.json'), jsonText(record));
    // `findRecord` has merged that file into the record.
    rmSync(this.at(EXTRA_FILE), { force: true });
  }

  /** Returns undefined if the document has not been signed yet. */
  document(name: DocumentName): Signed | undefined {
    return existsSync(this.at(`${name}.cbor`)) ? readSigned(this.at(`${name}.cbor`)) : undefined;
  }

  writeDocument(name: DocumentName, signed: Signed): string {
    if (name === 'policy') recordPolicy(this.path, this.document(name), signed, this.now());
    if (name === 'roster') {
      recordRoster(this.path, this.document(name), signed);
      recordRenewals(this.path, this.onRoster(), signed);
    }
    replaceFile(this.at(`${name}.cbor`), signedMessage.encode(signed));
    return this.at(`${name}.cbor`);
  }

  onRoster(): Certificate[] {
    const roster = this.document('roster');
    return roster
      ? rosterMessage.decode(roster.body).certificates.map(({ body }) => certificateMessage.decode(body))
      : [];
  }

  /** Returns the serial numbers that the current roster revokes. */
  listSignedRevocations(): number[] {
    const roster = this.document('roster');
    return roster ? rosterMessage.decode(roster.body).revoked_serials : [];
  }

  /** Changes only the certificates' serial numbers. A new date would make each look like a later admission. */
  reissue(certificates: readonly Certificate[], firstSerial?: number): void {
    if (certificates.length === 0) return;
    const first = firstSerial ?? this.reserveSerials(certificates.length);
    const { fleet, publicKey, secretKey } = this.authority();
    for (const [i, certificate] of certificates.entries()) {
      const signed = signDocument(certificateMessage, fleet, { ...certificate, serial: first + i }, secretKey);
      this.writeParty(certificate.id, signed, publicKey);
    }
  }

  /** Returns the first of the next serial numbers. The counter is persisted first, so that no number is reused. */
  reserveSerials(count: number): number {
    const record = this.record();
    this.writeRecord({ ...record, next_serial: record.next_serial + count }, record);
    return record.next_serial;
  }

  /** Records serial numbers to revoke in the next roster. */
  revoke(serials: readonly number[]): void {
    const record = this.record();
    const revoked = new Set(serials);
    const before = { ...record, revoked_serials: record.revoked_serials.filter((serial) => !revoked.has(serial)) };
    this.writeRecord({ ...record, revoked_serials: normaliseSerials([...record.revoked_serials, ...serials]) }, before);
  }

  /** Cancels every invitation that this directory has issued to these parties so far. */
  cancelInvitations(ids: readonly string[]): void {
    const record = this.record();
    const named = new Set(ids);
    const cancelled = Object.values(record.invitations ?? {}).filter(({ id }) => named.has(id));
    for (const invitation of cancelled) invitation.state = 'cancelled';
    const others = Object.entries(record.invitations ?? {}).filter(([, { id }]) => !named.has(id));
    if (cancelled.length > 0) this.writeRecord(record, { ...record, invitations: Object.fromEntries(others) });
  }

  /**
   * Returns the policy and the roster.
   * @throws CommandError if either has not been signed yet
   */
  documents(): FleetDocuments {
    return { policy: this.requireDocument('policy'), roster: this.requireDocument('roster') };
  }

  policy(): FleetPolicy {
    return policyMessage.decode(this.requireDocument('policy').body);
  }

  private requireDocument(name: 'policy' | 'roster'): Signed {
    const signed = this.document(name);
    if (!signed) throw new CommandError(`${this.path} has no ${name}.cbor; sign one with secagg fleet ${name}`);
    return signed;
  }

  /** Returns the latest freshness statement, or undefined if there is none. */
  freshness(): FreshnessProof | undefined {
    const path = this.at('freshness.cbor');
    return existsSync(path) ? freshnessProofMessage.decode(readBytes(path)) : undefined;
  }

  writeFreshness(proof: FreshnessProof): string {
    replaceFile(this.at('freshness.cbor'), freshnessProofMessage.encode(proof));
    return this.at('freshness.cbor');
  }

  publicKey(): Uint8Array {
    return readAuthorityKey(this.at('authority.pub'));
  }

  /**
   * Writes a party's files and returns their directory. The certificate is written last, so after an interruption the
   * party does not exist yet and the command can be repeated.
   */
  writeParty(id: string, certificate: Signed, authorityKey: Uint8Array, secretKey?: Uint8Array): string {
    const directory = this.at('parties', id);
    if (secretKey) replaceSecret(join(directory, 'identity.key'), secretKey);
    // Keep the party's original authority key. The party follows later hand-overs from that key.
    if (!existsSync(join(directory, 'authority.pub')))
      replaceFile(join(directory, 'authority.pub'), authorityKeyText(authorityKey));
    replaceFile(join(directory, 'certificate.cbor'), signedMessage.encode(certificate));
    return directory;
  }

  /**
   * Generates a key for a new party, or reuses the key left by a command that was interrupted before it wrote the
   * certificate.
   */
  partyKey(id: string): { publicKey: Uint8Array; secretKey: Uint8Array } {
    const [key, certificate] = ['identity.key', 'certificate.cbor'].map((name) => this.at('parties', id, name));
    if (!isWritten(key) || existsSync(certificate)) return generateIdentityKey(systemRandom);
    const secretKey = readSecret(key);
    return { publicKey: identityPublicKey(secretKey), secretKey };
  }

  certificates(): { signed: Signed; certificate: Certificate }[] {
    const directory = this.at('parties');
    if (!existsSync(directory)) return [];
    // Skip stray files, such as those that file managers create.
    return readdirSync(directory)
      .sort()
      .map((id) => join(directory, id, 'certificate.cbor'))
      .filter((path) => existsSync(path))
      .map(readCertificate);
  }

  /**
   * Returns the latest certificate of each party. A copy without the key receives certificates only on rosters, so its
   * files in `parties` can be missing or outdated.
   */
  listKnownCertificates(): Certificate[] {
    const issued = this.certificates().map(({ certificate }) => certificate);
    if (existsSync(this.at('authority.key'))) return issued;
    const latest = new Map([...issued, ...this.onRoster()].map((certificate) => [certificate.id, certificate]));
    return [...latest.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  at(...names: string[]): string {
    return join(this.path, ...names);
  }
}

const readSigned = (path: string): Signed => signedMessage.decode(readBytes(path));

export function readCertificate(path: string): { signed: Signed; certificate: Certificate } {
  const signed = readSigned(path);
  return { signed, certificate: certificateMessage.decode(signed.body) };
}

/** Reads the public key from an `authority.pub` file. */
export function readAuthorityKey(path: string): Uint8Array {
  try {
    return decodeAuthorityKey(readBytes(path));
  } catch (error) {
    if (error instanceof SecaggError) throw new CommandError(`${path}: ${error.message}`);
    throw error;
  }
}
