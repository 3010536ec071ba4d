/**
 * Writes the authority, certificates, policy, roster and key files that an operator would create. It starts no service
 * and does not use the CLI, so it can also sign documents that the CLI would reject.
 */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generateIdentityKey } from '@secagg/crypto';
import { hashToken, loginLine, type LoginRole } from '@secagg/host';
import {
  type Authority,
  createAuthority,
  type FleetDocuments,
  type FleetView,
  handOver,
  type Identity,
  issueCertificate,
  lendFreshnessKey,
  policyTerms,
  signDocument,
  signFreshness,
  signFreshnessWithKey,
  signPolicy,
  signRoster,
  verifyFleet,
} from '@secagg/protocol';
import {
  certificateMessage,
  type ClusterHash,
  createClusterHash,
  type FreshnessProof,
  freshnessProofMessage,
  type HandOver,
  type OperatorRequest,
  operatorRequestMessage,
  type PartyId,
  type Role,
  type Signed,
  signedMessage,
} from '@secagg/schema';
import { DAY_MS } from '@secagg/schema/internal';
import { random } from '@secagg/test-support/random';
import { suiteUnderTest } from './suite';

/** An operator request without its common header fields. */
type Action<Request = OperatorRequest> = Request extends OperatorRequest
  ? Omit<Request, 'v' | 'fleet' | 'operator' | 'nonce' | 'issued_at_ms'>
  : never;

export interface FleetOptions {
  readonly name: string;
  /** Created if it does not exist. */
  readonly folder: string;
  /** Defaults to a hash of the fleet's name and a random salt. */
  readonly cluster?: ClusterHash;
  /** The clock used when issuing documents. Defaults to `Date.now`. */
  readonly nowMs?: () => number;
  /** The lifetime of certificates and rosters. Defaults to one day. */
  readonly lifetimeMs?: number;
}

export class FleetFiles {
  readonly folder: string;
  readonly cluster: ClusterHash;
  /** The authority with its original key, which the parties are configured to trust. */
  readonly authority: Authority;
  /** The authority with its current key. */
  signer: Authority;
  /** The most recently signed policy and roster. */
  documents!: FleetDocuments;
  /** The serial of the most recently issued certificate. */
  lastSerial = 0;
  protected readonly certificates: Signed[] = [];
  private readonly handOvers: HandOver[] = [];
  /** A delegated key that signs freshness statements on behalf of the authority. */
  private lent: { readonly serial: number; readonly key: Signed; readonly secretKey: Uint8Array } | undefined;
  protected readonly nowMs: () => number;
  private readonly lifetimeMs: number;
  private version = 0;
  private verified: { readonly documents: FleetDocuments; readonly view: FleetView } | undefined;

  constructor({ name, folder, cluster, nowMs = Date.now, lifetimeMs = DAY_MS }: FleetOptions) {
    this.folder = folder;
    this.nowMs = nowMs;
    this.lifetimeMs = lifetimeMs;
    this.authority = createAuthority(name, random);
    this.signer = this.authority;
    this.cluster = cluster ?? createClusterHash(name, Buffer.from(random(16)).toString('hex'));
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    this.write('authority.pub', `${Buffer.from(this.authority.publicKey).toString('hex')}\n`);
  }

  /**
   * The verified fleet. It is cached until the documents change, because verifying thousands of certificates is slow.
   */
  get view(): FleetView {
    const { documents, authority } = this;
    if (this.verified?.documents !== documents)
      this.verified = { documents, view: verifyFleet(authority.publicKey, documents) };
    return this.verified.view;
  }

  at(...names: string[]): string {
    return join(this.folder, ...names);
  }

  keyFile(id: string): string {
    return this.at(`${id}.key`);
  }

  storeKeyFile(id: string): string {
    return this.at(`${id}.store.key`);
  }

  write(name: string, content: Uint8Array | string, mode = 0o644): string {
    const path = this.at(name);
    writeFileSync(path, content, { mode });
    return path;
  }

  /**
   * Writes a logins file with a single entry.
   * @returns the login token
   */
  writeLogin(name: string, role: LoginRole): string {
    const token = Buffer.from(random(24)).toString('base64url');
    this.write('logins', `${loginLine({ name, role, tokenHash: hashToken(token) })}\n`);
    return token;
  }

  /** Adds a party to the next roster without writing any files. */
  certify(id: string, roles: readonly Role[], notAfterMs?: number): Identity {
    const { publicKey, secretKey } = generateIdentityKey(random);
    this.certificates.push(this.issue(id, roles, publicKey, notAfterMs));
    return { id: id as PartyId, secretKey };
  }

  /** Adds a party to the next roster and writes its key file. */
  enrol(id: string, roles: readonly Role[]): Identity {
    const identity = this.certify(id, roles);
    writeFileSync(this.keyFile(id), identity.secretKey, { mode: 0o600 });
    return identity;
  }

  /**
   * Replaces a party's certificate, optionally for a new public key.
   * @returns the serial of the old certificate
   */
  recertify(id: string, publicKey?: Uint8Array): number {
    const held = this.certificates.map(({ body }) => certificateMessage.decode(body));
    const index = held.findIndex((certificate) => certificate.id === id);
    const { roles, serial, public_key } = held[index];
    this.certificates[index] = this.issue(id, roles, publicKey ?? public_key);
    return serial;
  }

  /** Rotates the authority key and re-signs all certificates. The new key also signs all later documents. */
  handOver(): void {
    const next = createAuthority(this.authority.fleet, random);
    this.handOvers.push(handOver(this.signer, next));
    this.signer = next;
    this.certificates.forEach(({ body }, i) => {
      const certificate = certificateMessage.decode(body);
      this.certificates[i] = signDocument(certificateMessage, next.fleet, certificate, next.secretKey);
    });
    if (this.lent) this.lendKey();
  }

  /** Returns documents from an attacker who stole the authority's original key and handed it over to a new key. */
  rivalDocuments(): FleetDocuments {
    const thief = createAuthority(this.authority.fleet, random);
    const nowMs = this.nowMs();
    const roster = signRoster(thief, {
      version: this.version + 1,
      issuedAtMs: nowMs,
      notAfterMs: nowMs + this.lifetimeMs,
      certificates: [],
      revokedSerials: [],
      handOvers: [handOver(this.authority, thief)],
    });
    return { ...this.documents, roster };
  }

  /**
   * Delegates freshness statements to a new key.
   * @returns the serial of the previous delegated key, if any
   */
  lendKey(): number | undefined {
    const before = this.lent?.serial;
    const { publicKey, secretKey } = generateIdentityKey(random);
    this.lastSerial += 1;
    const nowMs = this.nowMs();
    const key = lendFreshnessKey(this.signer, {
      serial: this.lastSerial,
      publicKey,
      notBeforeMs: nowMs - DAY_MS,
      notAfterMs: nowMs + this.lifetimeMs,
      maxLifetimeMs: DAY_MS,
    });
    this.lent = { serial: this.lastSerial, key, secretKey };
    return before;
  }

  /** Generates a store key and writes it to its file. */
  writeStoreKey(id: string): Uint8Array {
    const key = random(32);
    writeFileSync(this.storeKeyFile(id), key, { mode: 0o600 });
    return key;
  }

  /** Signs new versions of the policy and roster, including all certificates issued so far. */
  signDocuments(
    terms: Omit<Parameters<typeof policyTerms>[0], 'version' | 'issued_at_ms'>,
    revokedSerials: number[] = [],
  ): FleetDocuments {
    this.version += 1;
    const { version } = this;
    const issuedAtMs = this.nowMs();
    const policy = signPolicy(
      this.signer,
      policyTerms({ suites: [suiteUnderTest()], ...terms, version, issued_at_ms: issuedAtMs }),
    );
    const roster = signRoster(this.signer, {
      version,
      issuedAtMs,
      notAfterMs: issuedAtMs + this.lifetimeMs,
      certificates: this.certificates,
      revokedSerials,
      handOvers: this.handOvers,
    });
    this.documents = { policy, roster };
    return this.documents;
  }

  /** Signs a freshness statement, which asserts that the documents are current. */
  statement(documents = this.documents, lifetimeMs = DAY_MS): FreshnessProof {
    const issuedAtMs = this.nowMs();
    const terms = { issuedAtMs, notAfterMs: issuedAtMs + lifetimeMs };
    const { publicKey, fleet } = this.signer;
    return this.lent
      ? signFreshnessWithKey(publicKey, fleet, this.lent, documents, terms)
      : signFreshness(this.signer, documents, terms);
  }

  writeDocuments(): void {
    this.write('policy.cbor', signedMessage.encode(this.documents.policy));
    this.write('roster.cbor', signedMessage.encode(this.documents.roster));
  }

  writeStatement(lifetimeMs?: number): void {
    this.write('freshness.cbor', freshnessProofMessage.encode(this.statement(this.documents, lifetimeMs)));
  }

  /**
   * Writes the configuration for a local coordinator.
   * @returns the path of the file
   */
  configureCoordinator(settings: object, id = 'coordinator'): string {
    return this.configure(id, { policyFile: this.at('policy.cbor'), rosterFile: this.at('roster.cbor'), ...settings });
  }

  /**
   * Writes the configuration for a local node.
   * @returns the path of the file
   */
  configureRouter(id: string, coordinatorUrl: string, settings: object): string {
    const storeKey = existsSync(this.storeKeyFile(id)) ? { storeKeyFile: this.storeKeyFile(id) } : {};
    return this.configure(id, { cluster: this.cluster, coordinatorUrl, ...storeKey, ...settings });
  }

  dataDir(id: string): string {
    return this.at('data', id);
  }

  protected configure(id: string, settings: object): string {
    // Create only the parent, because the process creates its own data directory.
    mkdirSync(this.at('data'), { recursive: true, mode: 0o700 });
    const common = {
      id,
      host: '127.0.0.1',
      port: 0,
      dataDir: this.dataDir(id),
      identityKeyFile: this.keyFile(id),
      authorityKeyFile: this.at('authority.pub'),
    };
    return this.write(`${id}.json`, JSON.stringify({ ...common, ...settings }, null, 2));
  }

  /** Builds an operator request and signs it with the given identity. */
  request({ id: operator, secretKey }: Identity, action: Action): Signed {
    const { fleet } = this.authority;
    const head = { v: 1 as const, fleet, operator, nonce: random(16), issued_at_ms: Date.now() };
    return signDocument(operatorRequestMessage, fleet, { ...head, ...action }, secretKey);
  }

  protected issue(id: string, roles: readonly Role[], publicKey: Uint8Array, notAfterMs?: number): Signed {
    this.lastSerial += 1;
    const nowMs = this.nowMs();
    return issueCertificate(this.signer, {
      id,
      roles,
      publicKey,
      organisation: this.authority.fleet,
      serial: this.lastSerial,
      notBeforeMs: nowMs - DAY_MS,
      notAfterMs: notAfterMs ?? nowMs + this.lifetimeMs,
    });
  }
}
