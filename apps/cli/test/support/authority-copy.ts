/** Operates copies of one fleet directory in this process, with a clock that advances whenever it is read. */
import fs from 'node:fs';
import { dirname, join } from 'node:path';
import { type CoordinatorClient } from '@secagg/client';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { askToEnrol } from '@secagg/protocol/internal/core/fleet/enrolment';
import { type FleetDocuments, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { type EnrolmentRequest, type PartyId } from '@secagg/schema';
import { rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { random } from '@secagg/test-support/random';
import { FleetDirectory } from '../../src/fleet-directory/fleet-directory';
import { readOnlineKeySerial, revokeOnlineSerial } from '../../src/fleet-directory/revocations';
import { runPass } from '../../src/authority/maintainer/pass';
import { classifyRequests, issueAll } from '../../src/authority/membership/approve';
import { signRenewals } from '../../src/authority/membership/certificates';
import { issueInvitations } from '../../src/authority/membership/invitations';
import { retainPublished } from '../../src/authority/publishing/checked-publication';
import { mergePublished } from '../../src/authority/publishing/published-fleet';
import { signNextRoster } from '../../src/authority/signing/documents';
import { lend } from '../../src/authority/signing/online-key';
import { completeRoster } from '../../src/authority/signing/renewals';
import { readSecret } from '../../src/base/files';
import { json } from './secagg';

export interface Applicant {
  readonly id: string;
  readonly key: string;
  readonly request: EnrolmentRequest;
}

let lastMs = 0;
const tick = (): number => (lastMs = Math.max(lastMs + 1, Date.now()));

export class AuthorityCopy {
  readonly directory: FleetDirectory;
  readonly warnings: string[] = [];
  clockOffsetMs = 0;
  private readonly warn = (text: string): void => void this.warnings.push(text);

  constructor(path: string) {
    this.directory = new FleetDirectory(path, () => tick() + this.clockOffsetMs);
  }

  /** @param options further options of `fleet init` */
  static async create(root: string, ...options: string[]): Promise<AuthorityCopy> {
    const path = join(root, 'fleet');
    await json('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', '--dir', path, ...options);
    await json('fleet', 'issue', 'operator', '--roles', 'operator', '--dir', path);
    await json('fleet', 'roster', '--dir', path);
    return new AuthorityCopy(path);
  }

  /** Stores the invitations in fleet.json, as a fleet that was created with `--nodes` does. */
  recordOptions(): void {
    this.directory.writeRecord({ ...this.directory.record(), init_options: {} });
  }

  /** Overwrites this directory's files with those of another copy, as the manual instructs. */
  receive({ directory }: AuthorityCopy, names = ['fleet.json', 'revocation-history.json']): void {
    for (const name of names)
      if (fs.existsSync(directory.at(name))) fs.copyFileSync(directory.at(name), this.directory.at(name));
  }

  lendOnlineKey(): void {
    lend(this.directory, { days: 1 });
  }

  /** Returns the serial number of the revoked key, if one has been lent. */
  revokeOnlineKey(): number | undefined {
    const serial = readOnlineKeySerial(this.directory);
    if (serial === undefined) return undefined;
    revokeOnlineSerial(this.directory, serial);
    signNextRoster(this.directory);
    return serial;
  }

  /** Prepares the documents that `fleet publish` would send to a coordinator that has these. */
  publishOver(documents: FleetDocuments): void {
    retainPublished(this.directory, verifyFleet(this.directory.publicKey(), documents), this.warn);
  }

  copy(): AuthorityCopy {
    const path = fs.mkdtempSync(join(dirname(this.directory.path), 'copy-'));
    fs.cpSync(this.directory.path, path, { recursive: true });
    return new AuthorityCopy(path);
  }

  get documents(): FleetDocuments {
    return this.directory.documents();
  }

  /** Returns the key that the signed roster admits under a name. */
  findKey(id: string): string | undefined {
    const { revoked_serials: revoked } = rosterMessage.decode(this.documents.roster.body);
    const certificate = this.directory.onRoster().find((held) => held.id === id && !revoked.includes(held.serial));
    return certificate && hex(certificate.public_key);
  }

  invite(id: string, secretKey = random(32)): Applicant {
    const { directory } = this;
    const operator = {
      id: 'operator' as PartyId,
      secretKey: readSecret(directory.at('parties/operator/identity.key')),
    };
    const [{ cluster }] = directory.policy().clusters;
    const { invited } = issueInvitations(directory, operator, [{ id: id as PartyId, roles: ['router'] }], { cluster });
    return { id, key: hex(identityPublicKey(secretKey)), request: askToEnrol(invited[0].token, secretKey) };
  }

  /** Returns the applicant's key, or undefined if the request is rejected. */
  approve(applicant: Applicant): string | undefined {
    const { waiting } = classifyRequests(this.directory, [applicant]);
    if (waiting.length === 0) return undefined;
    issueAll(this.directory, waiting, 365);
    signNextRoster(this.directory);
    return applicant.key;
  }

  admit(id: string, secretKey?: Uint8Array): string {
    const key = this.approve(this.invite(id, secretKey));
    if (key === undefined) throw new Error(`the request of ${id} was rejected`);
    return key;
  }

  renew(id: string): void {
    signRenewals(this.directory, [id], 365);
  }

  rotate(id: string): string {
    const key = identityPublicKey(random(32));
    signRenewals(this.directory, [id], 365, key);
    return hex(key);
  }

  revoke(...ids: string[]): void {
    signNextRoster(this.directory, ids);
  }

  /** Merges as a command does before it signs anything. */
  catchUp(documents: FleetDocuments): void {
    mergePublished(this.directory, verifyFleet(this.directory.publicKey(), documents), this.warn);
  }

  merge(documents: FleetDocuments): void {
    this.catchUp(documents);
    completeRoster(this.directory);
  }

  interruptMerge(documents: FleetDocuments, writes: number): boolean {
    return this.interrupt(() => this.merge(documents), writes);
  }

  /** Acts until the given number of files have been replaced, and returns whether that interrupted the action. */
  interrupt(act: () => void, writes: number): boolean {
    const rename = fs.renameSync;
    let left = writes;
    const spy = jest.spyOn(fs, 'renameSync').mockImplementation((from, to) => {
      if (left-- <= 0) throw new Error('interrupted');
      rename(from, to);
    });
    try {
      act();
    } catch (error) {
      if (left >= 0) throw error;
    } finally {
      spy.mockRestore();
    }
    return left < 0;
  }

  /** Runs one pass of the maintainer against a coordinator that shows these documents. */
  maintain(documents: FleetDocuments): Promise<void> {
    const ignore = async (): Promise<void> => undefined;
    const client = {
      fleet: async () => documents,
      enrolments: async () => [],
      freshness: ignore,
      putFleet: ignore,
      putFreshness: ignore,
    };
    return runPass(this.directory, client as unknown as CoordinatorClient, { event: jest.fn(), warn: this.warn });
  }
}
