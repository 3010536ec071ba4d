/**
 * Checks random histories of commands, backups, outages and hand-overs, with the authority online and offline. The
 * model follows only the coordinator's roster: a member leaves it only if an operator has revoked its name, a revoked
 * key never returns, and a party never returns to an earlier key.
 */
import { cpSync, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CoordinatorClient } from '@secagg/client';
import { identityPublicKey } from '@secagg/crypto/internal/identity';
import { askToEnrol, parseInvitation } from '@secagg/protocol/internal/core/fleet/enrolment';
import { type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { updateFleet } from '@secagg/protocol/internal/core/fleet/update-fleet';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { SecaggError } from '@secagg/schema';
import { enrolmentRequestMessage } from '@secagg/schema/internal/messages/fleet';
import { random, UnsafeDraw } from '@secagg/test-support/random';
import { FleetDirectory } from '../src/fleet-directory/fleet-directory';
import { json, secagg } from './support/secagg';

const SEQUENCES = 4;
const STEPS = 24;
const ACTIONS = [
  'admit',
  'admit',
  'revoke',
  'rotate a key',
  'back up',
  'restore',
  'restore',
  'start an outage',
  'hand over',
  'hand over with --out',
  'publish',
  'merge',
] as const;
const INIT = 'fleet init acme --owners several --nodes a,b,c,d,e,f --models m --coordinator https://secagg.example';

const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
const original = new FleetDirectory(join(root, 'fleet'));
beforeAll(() => json(...INIT.split(' '), '--dir', original.path));
afterEach(() => void jest.restoreAllMocks());
afterAll(() => rmSync(root, { recursive: true }));

/** Replaces the client's requests, and accepts documents by the protocol's own rule. */
class Coordinator {
  view: FleetView = verifyFleet(original.publicKey(), original.documents());
  requests: string[] = [];
  isDown = false;

  constructor() {
    const handlers = {
      fleet: () => this.view.documents,
      putFleet: (documents: FleetView['documents']) => {
        updateFleet(this.view, documents);
        this.view = verifyFleet(this.view.authorityKey, documents);
      },
      enrolments: () => this.requests.map((request) => ({ request })),
      freshness: () => undefined,
      putFreshness: () => undefined,
      overview: () => ({ due: [] }),
    };
    for (const [name, handle] of Object.entries(handlers))
      jest.spyOn(CoordinatorClient.prototype, name as 'putFleet').mockImplementation(async (documents) => {
        if (this.isDown) throw new SecaggError('unavailable', 'the coordinator is down');
        return handle(documents) as undefined;
      });
  }

  get key(): string {
    return hex(this.view.authorityKey);
  }

  /** Returns each member's public key. */
  get members(): Map<string, string> {
    const { certificates, revoked } = this.view;
    const valid = [...certificates.values()].filter(({ serial }) => !revoked.has(serial));
    return new Map(valid.map(({ id, public_key: key }) => [id, hex(key)]));
  }
}

class History {
  private readonly coordinator = new Coordinator();
  private readonly home = mkdtempSync(join(root, 'history-'));
  private readonly authority = new FleetDirectory(join(this.home, 'authority'));
  private readonly online: FleetDirectory;
  private readonly backups: FleetDirectory[] = [original];
  private readonly revokedNames = new Set<string>();
  /** The keys that have left the coordinator's roster. */
  private readonly retiredKeys = new Set<string>();
  private readonly log: string[] = [];
  private outageEndsAt = 0;
  /** Whether the directory has been restored since the coordinator last received a new key. */
  private isRestored = false;

  constructor(
    private readonly draw: UnsafeDraw,
    private readonly isOffline: boolean,
  ) {
    cpSync(original.path, this.authority.path, { recursive: true });
    this.online = isOffline ? new FleetDirectory(join(this.home, 'online')) : this.authority;
    if (!isOffline) return;
    cpSync(original.path, this.online.path, { recursive: true });
    rmSync(this.online.at('authority.key'));
  }

  async advance(step: number): Promise<void> {
    const action = this.draw.pick(ACTIONS);
    this.coordinator.isDown = step < this.outageEndsAt;
    this.log.push(`${step}. ${action}${this.coordinator.isDown ? ', during an outage' : ''}`);
    await this.act(action, step);
  }

  /** Whatever has happened, the runbook's steps rotate the key, and publish the revocations. */
  async checkRecovery(): Promise<void> {
    const { coordinator } = this;
    const formerKey = coordinator.key;
    coordinator.isDown = false;
    this.log.push('recover');
    this.restore(this.listBackups()[0]);
    await this.merge();
    for (const id of this.revokedNames) if (coordinator.members.has(id)) await this.revoke(id);
    await this.handOver(false);
    this.check(coordinator.key !== formerKey, 'the key did not change');
    this.check(![...this.revokedNames].some((id) => coordinator.members.has(id)), 'a revocation was not published');
  }

  private async act(action: (typeof ACTIONS)[number], step: number): Promise<unknown> {
    const { authority, draw } = this;
    const routers = [...this.coordinator.members.keys()].filter((id) => id.startsWith('node-'));
    const id = routers.length > 0 ? draw.pick(routers) : undefined;
    switch (action) {
      case 'admit':
        return this.admit(`node-${step}`);
      case 'revoke':
        return id && this.revoke(id);
      case 'rotate a key':
        return id && this.sign(`fleet renew ${id} --no-publish --public-key ${hex(identityPublicKey(random(32)))}`);
      case 'back up':
        return this.backUp();
      case 'restore':
        return this.restore(draw.pick(this.listBackups()));
      case 'start an outage':
        return (this.outageEndsAt = step + 2 + draw.below(4));
      case 'hand over':
      case 'hand over with --out': {
        const key = hex(authority.publicKey());
        const needsCoordinator = action === 'hand over' && !this.isOffline;
        await this.handOver(!needsCoordinator);
        const isBlocked = needsCoordinator && this.coordinator.isDown;
        return this.check(!isBlocked || hex(authority.publicKey()) === key, 'replaced the key during an outage');
      }
      case 'publish':
        return this.run('fleet publish', this.online);
      case 'merge':
        return this.merge();
    }
  }

  private async admit(id: string): Promise<void> {
    const { out } = await this.run(`routers invite ${id}`, this.online);
    const [{ join: line }] = (JSON.parse(out) as { invitations: { join: string }[] }).invitations;
    const request = askToEnrol(parseInvitation(line.split(' ').at(-1) as string), random(32));
    this.coordinator.requests = [Buffer.from(enrolmentRequestMessage.encode(request)).toString('base64')];
    await this.approve();
    this.coordinator.requests = [];
  }

  private async approve(): Promise<void> {
    const [requests, signed] = [join(this.home, 'requests.json'), join(this.home, 'signed.json')];
    rmSync(requests, { force: true });
    await this.run('routers approve --all --out', this.online, requests);
    if (!existsSync(requests)) return;
    const { status } = await this.run('fleet sign --all --out', this.authority, signed, requests);
    if (status === 0) await this.run('fleet publish --signed', this.online, signed);
  }

  /** Repeats the command once, as the error about a different policy advises. */
  private async merge(): Promise<void> {
    for (let attempt = 0; attempt < 2; attempt++)
      await (this.isOffline ? this.approve() : this.run(attempt ? 'fleet maintain --once' : 'fleet renew coordinator'));
  }

  private async revoke(id: string): Promise<void> {
    this.revokedNames.add(id);
    await (this.isOffline ? this.sign(`fleet roster --revoke ${id}`) : this.run(`routers revoke ${id}`));
  }

  /** Signs without the coordinator, and publishes the documents unless they are from an unpublished hand-over. */
  private async sign(line: string): Promise<void> {
    await this.run(line);
    if (hex(this.online.publicKey()) !== hex(this.authority.publicKey())) return;
    for (const name of this.isOffline ? ['policy.cbor', 'roster.cbor', 'freshness.cbor'] : [])
      cpSync(this.authority.at(name), this.online.at(name));
    await this.run('fleet publish', this.online);
  }

  private async handOver(toFile: boolean): Promise<unknown> {
    if (!toFile && !this.isOffline) return this.run('fleet hand-over');
    const signed = join(this.home, 'signed.json');
    await this.run('fleet hand-over --out', this.authority, signed);
    return this.run('fleet publish --signed', this.online, signed);
  }

  /** Lists the backups that have the key which the coordinator trusts. */
  private listBackups(): FleetDirectory[] {
    return this.backups.filter((backup) => hex(backup.publicKey()) === this.coordinator.key);
  }

  private backUp(): void {
    const path = mkdtempSync(join(this.home, 'backup-'));
    cpSync(this.authority.path, path, { recursive: true });
    this.backups.push(new FleetDirectory(path));
  }

  private restore(backup: FleetDirectory): void {
    rmSync(this.authority.path, { recursive: true });
    cpSync(backup.path, this.authority.path, { recursive: true });
    this.isRestored = true;
  }

  /** Runs a command, which may fail, and checks its effect on the coordinator's roster. */
  private async run(line: string, directory = this.authority, ...paths: string[]): ReturnType<typeof secagg> {
    const { coordinator } = this;
    const { members: before, key: authorityKey } = coordinator;
    const outcome = await secagg(...line.split(' '), ...paths, '--dir', directory.path);
    this.log.push(`   ${line}: ${outcome.status} ${outcome.err}`);
    this.check(outcome.status <= 1 || coordinator.isDown, 'the command crashed');
    this.check(this.isRestored || !outcome.err.includes('nothing was published'), 'rejected a current directory');
    const { members } = coordinator;
    for (const [id, key] of before) {
      this.check(members.has(id) || this.revokedNames.has(id), `dropped ${id}`);
      if (members.get(id) !== key) this.retiredKeys.add(key);
    }
    for (const [id, key] of members) this.check(!this.retiredKeys.has(key), `restored a retired key of ${id}`);
    if (coordinator.key !== authorityKey) {
      this.backUp();
      this.isRestored = false;
    }
    return outcome;
  }

  private check(isMet: boolean, problem: string): void {
    if (!isMet) throw new Error(`${problem} after:\n${this.log.join('\n')}`);
  }
}

describe.each([
  ['a maintainer', false],
  ['an offline authority', true],
])('with %s', (_, isOffline) => {
  const seeds = Array.from({ length: SEQUENCES }, (_, i) => `${process.env.TEST_PROPERTY_SEED ?? 0}-${isOffline}-${i}`);
  it.each(seeds)('retains every member and every revocation (seed %s)', async (seed) => {
    const history = new History(new UnsafeDraw(seed), isOffline);
    for (let step = 1; step <= STEPS; step++) await history.advance(step);
    await expect(history.checkRecovery()).resolves.toBeUndefined();
  });
});
