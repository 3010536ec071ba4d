/**
 * Checks random histories of a fleet against a model that has no serial numbers, dates or roster versions. The model
 * knows only the step at which each key's owner was invited, and at which each directory revoked each name. A revoked
 * party must stay out, and a party that no directory has revoked must stay in.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type FleetDocuments } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { UnsafeDraw } from '@secagg/test-support/random';
import { listUnrevoked } from '../src/authority/signing/documents';
import { type Applicant, AuthorityCopy } from './support/authority-copy';

const SEQUENCES = 8;
const STEPS = 60;
const NAMES = ['lima', 'oslo'];
const ACTIONS = [
  'renew',
  'rotate',
  'revoke',
  'invite',
  'approve',
  'back up',
  'restore',
  'merge',
  'maintain',
  'crash',
  'share files',
  'publish',
  'admit another',
  'lend',
  'revoke the online key',
] as const;

interface Site {
  readonly copy: AuthorityCopy;
  readonly revokedAt: Map<string, number>;
}

const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
let original: AuthorityCopy;
let firstApplicant: Applicant;
beforeAll(async () => {
  original = await AuthorityCopy.create(root);
  original.admit('lima');
  original.admit('bystander');
  firstApplicant = original.invite('oslo');
  original.recordOptions();
});
afterAll(() => rmSync(root, { recursive: true }));

const clone = ({ copy, revokedAt }: Site): Site => ({ copy: copy.copy(), revokedAt: new Map(revokedAt) });

class History {
  private readonly backups: Site[] = [{ copy: original, revokedAt: new Map() }];
  private readonly sites: Site[];
  private readonly rosters: FleetDocuments[] = [original.documents];
  private readonly applicants = [firstApplicant];
  /** A key that is absent belongs to a party that was invited before the first step. */
  private readonly invitedAt = new Map<string, number>();
  /** The keys of the parties that an operator admitted in place of a revoked one, and when each was last certified. */
  private readonly replacements = new Map<string, number>();
  /** The names that any directory has revoked. */
  private readonly everRevoked = new Set<string>();
  private readonly log: string[] = [];

  constructor(
    private readonly draw: UnsafeDraw,
    siteCount: number,
  ) {
    this.sites = Array.from({ length: siteCount }, () => clone(this.backups[0]));
  }

  async advance(step: number): Promise<void> {
    const index = this.draw.below(this.sites.length);
    await this.act(step, index);
    const { copy, revokedAt } = this.sites[index];
    this.rosters.push(copy.documents);
    const readmitted = [...revokedAt].filter(([id, revokedStep]) => {
      const key = copy.findKey(id);
      if (key === undefined || (this.invitedAt.get(key) ?? 0) > revokedStep) return false;
      // The documented limit: another copy has replaced the party, and certifies that replacement after this revocation.
      return (this.replacements.get(key) ?? 0) < revokedStep;
    });
    this.check(readmitted.length === 0, `readmitted ${readmitted.join(' ')}`);
    // The documented limit: a roster that lacks a new party revokes its number, and the directory warns about that.
    for (const warning of copy.warnings.splice(0))
      this.everRevoked.add(/^(party-\d+) is now revoked/.exec(warning)?.[1] ?? '');
    const listed = new Set(['bystander', ...copy.directory.onRoster().map(({ id }) => id)]);
    const lost = [...listed].filter((id) => !this.everRevoked.has(id) && copy.findKey(id) === undefined);
    this.check(lost.length === 0, `lost ${lost.join(' ')}`);
  }

  /** Whatever has happened, a copy that has merged a revocation can replace the party. */
  checkReplacement(): void {
    const [{ copy }] = this.sites;
    const other = this.sites[1]?.copy ?? copy.copy();
    copy.merge(other.documents);
    copy.revoke('lima');
    other.merge(copy.documents);
    other.revoke('lima');
    const key = other.admit('lima');
    copy.merge(other.documents);
    this.check(copy.findKey('lima') === key, 'rejected a later invitation');
  }

  private check(isMet: boolean, problem: string): void {
    if (!isMet) throw new Error(`${problem} after:\n${this.log.join('\n')}`);
  }

  private approve(index: number, applicant: Applicant, step: number): void {
    const { copy, revokedAt } = this.sites[index];
    const { id, key } = applicant;
    const isReplacement = revokedAt.has(id) || copy.directory.onRoster().some((listed) => listed.id === id);
    if (copy.approve(applicant) === undefined) return;
    this.check((this.invitedAt.get(key) ?? 0) >= (revokedAt.get(id) ?? 0), 'approved an earlier invitation');
    if (isReplacement) this.replacements.set(key, step);
  }

  private async act(step: number, index: number): Promise<void> {
    const { draw, invitedAt } = this;
    const { copy, revokedAt } = this.sites[index];
    const [action, id] = [draw.pick(ACTIONS), draw.pick(NAMES)];
    const [shown, backup] = [draw.below(this.rosters.length), draw.below(this.backups.length)];
    const held = listUnrevoked(copy.directory).find((certificate) => certificate.id === id);
    this.log.push(`${step}. copy ${index}: ${action} (${id}, roster of step ${shown}, backup ${backup})`);
    switch (action) {
      case 'renew':
      case 'rotate': {
        if (!held) break;
        const before = hex(held.public_key);
        if (action === 'renew') copy.renew(id);
        const key = action === 'renew' ? before : copy.rotate(id);
        invitedAt.set(key, invitedAt.get(before) ?? 0);
        if (this.replacements.has(before)) this.replacements.set(key, step);
        break;
      }
      case 'revoke':
        copy.revoke(id);
        revokedAt.set(id, step);
        this.everRevoked.add(id);
        break;
      case 'invite': {
        const applicant = copy.invite(id);
        this.applicants.push(applicant);
        invitedAt.set(applicant.key, step);
        if (draw.chance(0.7)) this.approve(index, applicant, step);
        break;
      }
      case 'approve':
        this.approve(index, draw.pick(this.applicants), step);
        break;
      case 'back up':
        this.backups.push(clone(this.sites[index]));
        break;
      case 'restore':
        this.sites[index] = clone(this.backups[backup]);
        break;
      case 'merge':
        copy.catchUp(this.rosters[shown]);
        break;
      case 'maintain':
        await copy.maintain(this.rosters[shown]).catch((error: Error) => {
          if (!error.message.includes('older roster disagrees')) throw error;
        });
        break;
      case 'crash':
        copy.interruptMerge(this.rosters[shown], draw.below(16));
        break;
      case 'share files':
        copy.receive(draw.pick([...this.backups, ...this.sites.filter((site) => site.copy !== copy)]).copy);
        copy.renew('bystander');
        break;
      case 'publish': {
        copy.publishOver(this.rosters[shown]);
        const kept = copy.directory.listSignedRevocations();
        const { revoked_serials: published } = rosterMessage.decode(this.rosters[shown].roster.body);
        this.check(
          published.every((serial) => kept.includes(serial)),
          'undid a published revocation',
        );
        break;
      }
      case 'admit another':
        copy.admit(`party-${step}`);
        break;
      case 'lend':
        copy.lendOnlineKey();
        break;
      case 'revoke the online key': {
        const serial = copy.revokeOnlineKey();
        this.check(serial === undefined || copy.directory.listSignedRevocations().includes(serial), 'kept the key');
      }
    }
  }
}

describe.each([
  ['one directory and its backups', 1],
  ['two directories that sign concurrently', 2],
])('with %s', (_, siteCount) => {
  const seeds = Array.from({ length: SEQUENCES }, (_, i) => `${process.env.TEST_PROPERTY_SEED ?? 0}-${siteCount}-${i}`);
  it.each(seeds)('excludes exactly the revoked parties (seed %s)', async (seed) => {
    const history = new History(new UnsafeDraw(seed), siteCount);
    for (let step = 1; step <= STEPS; step++) await history.advance(step);
    expect(() => history.checkReplacement()).not.toThrow();
  });
});
