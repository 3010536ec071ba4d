/**
 * Compresses years of fleet administration into minutes. While rounds are running, nodes leave, are revoked, rejoin
 * with new keys or rotate their keys, and policies and committees are replaced.
 */
import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { generateIdentityKey } from '@secagg/crypto';
import { type PartyId } from '@secagg/schema';
import { random } from '@secagg/test-support/random';
import { fetchLatestRound, publishDocuments, renewEpoch } from './operator';
import { retryUntil, fetchStatus, subject, type Fixture } from './fixture';

/** Each operation succeeds once the injected faults have passed, which can take minutes. */
const LIMIT_MS = 600_000;
/** Between rounds, a node checks for new fleet documents only every 15 minutes. */
const REVOCATION_TIMEOUT_MS = 1_200_000;
/** The latest time within a round at which a change starts. */
const LATEST_MS = 5000;

/** Every roster carries all earlier hand-overs, up to 64. A real fleet has only a few over several years. */
const MAX_HAND_OVERS = 4;

export class FleetChurn {
  /** The certificate serials to revoke in the next roster. */
  private readonly revoked = new Set<number>();
  private readonly away = new Set<PartyId>();
  /** For each published roster: the last round announced before it was accepted, and the nodes that were revoked. */
  private readonly history: {
    readonly after: number;
    readonly version: number;
    readonly away: ReadonlySet<PartyId>;
  }[] = [];
  private version = 1;
  private handOvers = 0;
  private readonly changes = [
    () => this.leave(),
    () => this.rejoin(),
    () => this.changeKey(this.pickNode()),
    () => this.changeKey('coordinator'),
    () => this.publish(),
    () => renewEpoch(this.fixture),
    () => this.handOver(),
    () => this.changeStoreKey(this.pickNode()),
    () => this.changeOperatorKey(),
    () => this.changeOnlineKey(),
    () => this.changeModels(),
  ];

  constructor(private readonly fixture: Fixture) {}

  /** Applies a random change at a random time during the current round. */
  async change(): Promise<void> {
    const { draw } = this.fixture;
    await pause(draw.below(LATEST_MS));
    await draw.pick(this.changes)();
  }

  private pickNode(): PartyId {
    const { fleet, draw } = this.fixture;
    return draw.pick(fleet.routers.filter((id) => !this.away.has(id)));
  }

  /** Revokes a node and waits until the node reports it. Members are never selected, so enough candidates remain. */
  async leave(): Promise<void> {
    const { fleet, draw } = this.fixture;
    const others = fleet.routers.filter((id) => !fleet.members.includes(id) && !this.away.has(id));
    // Removing another node would leave rounds below their minimum size.
    if (others.length < 2) return this.rejoin();
    const leaving = draw.pick(others);
    this.revoked.add(fleet.recertify(leaving));
    this.revoked.add(fleet.lastSerial);
    this.away.add(leaving);
    await this.publish(`${leaving} is revoked`);
    await retryUntil(`${leaving} to report its revocation`, REVOCATION_TIMEOUT_MS, async () => {
      const status = await fetchStatus(this.fixture, leaving);
      return status?.not_ready?.some(({ reason }) => reason === 'certificate_revoked') || undefined;
    });
  }

  /** Re-enrols all revoked nodes with new keys, as if they had lost the old ones. */
  async rejoin(): Promise<void> {
    for (const id of this.away) {
      const { publicKey, secretKey } = generateIdentityKey(random);
      const file = this.fixture.fleet.keyFile(id);
      await subject(this.fixture, id).kill();
      rmSync(`${file}.next`, { force: true });
      writeFileSync(file, secretKey, { mode: 0o600 });
      this.fixture.fleet.recertify(id, publicKey);
      this.away.delete(id);
      await subject(this.fixture, id).start();
      await this.publish(`${id} rejoined`);
    }
  }

  /**
   * Rotates an identity key as an operator would: stage the next key, restart, and publish a roster that contains it.
   */
  private async changeKey(id: string): Promise<void> {
    const { fleet } = this.fixture;
    const file = fleet.keyFile(id);
    const { publicKey, secretKey } = generateIdentityKey(random);
    await subject(this.fixture, id).kill();
    if (existsSync(`${file}.next`)) renameSync(`${file}.next`, file);
    writeFileSync(`${file}.next`, secretKey, { mode: 0o600 });
    await subject(this.fixture, id).start();
    fleet.recertify(id, publicKey);
    await this.publish(`${id} rotated its key`);
  }

  private async changeOperatorKey(): Promise<void> {
    const { fleet } = this.fixture;
    const { id } = fleet.operator;
    const { publicKey, secretKey } = generateIdentityKey(random);
    this.revoked.add(fleet.recertify(id, publicKey));
    await this.publish('the operator rotated its key');
    fleet.operator = { id, secretKey };
  }

  /** Replaces the key that signs freshness statements, and revokes the previous one. */
  private async changeOnlineKey(): Promise<void> {
    const before = this.fixture.fleet.lendKey();
    if (before !== undefined) this.revoked.add(before);
    await this.publish('the freshness key was rotated');
  }

  /** Rotates the authority key. */
  private async handOver(): Promise<void> {
    if (this.handOvers >= MAX_HAND_OVERS) return this.publish();
    this.handOvers += 1;
    this.fixture.fleet.handOver();
    await this.publish('the authority rotated its key');
  }

  /** Adds one model–task pair per node to the catalogue, and stops using another. */
  private async changeModels(): Promise<void> {
    const { fleet, backlog } = this.fixture;
    const { slots, done } = backlog.replaceSlot(fleet.routers);
    fleet.signedSlots = [...new Set([...slots.values()].flat())];
    await this.publish('the signed tasks changed');
    done();
  }

  /** Rotates a store key in the same way as `secagg identity change-store-key`, and restarts the node. */
  private async changeStoreKey(id: PartyId): Promise<void> {
    const { fleet, logProgress } = this.fixture;
    const file = fleet.storeKeyFile(id);
    // A node that responds has started since the last rotation, so none of its data still uses the previous key.
    await retryUntil(`${id} to respond`, LIMIT_MS, () => fetchStatus(this.fixture, id));
    rmSync(`${file}.previous`, { force: true });
    await subject(this.fixture, id).kill();
    renameSync(file, `${file}.previous`);
    fleet.writeStoreKey(id);
    logProgress(`${id} rotated its store key`);
    await subject(this.fixture, id).start();
  }

  /** Publishes the next policy and roster to the coordinator, and directly to a random half of the nodes. */
  async publish(why = 'a new policy'): Promise<void> {
    const { fleet, draw, logProgress } = this.fixture;
    const revoked = [...this.revoked].sort((a, b) => a - b);
    this.version += 1;
    const { version } = this;
    const away = new Set(this.away);
    logProgress(`publishing version ${version}: ${why}`);
    const { documents } = await publishDocuments(this.fixture, revoked, LIMIT_MS);
    const after = await retryUntil('the latest round', LIMIT_MS, () => fetchLatestRound(this.fixture));
    this.history.push({ after, version, away });
    for (const id of fleet.routers)
      if (draw.chance(0.5))
        await this.fixture
          .node(id)
          ?.putFleet(documents)
          .catch(() => undefined);
  }

  /** Checks that no round announced after a roster update uses an older roster or includes a revoked node. */
  check(): void {
    const { rounds, fail } = this.fixture;
    for (const { round, config, participants } of rounds.values()) {
      const known = this.history.filter(({ after }) => round > after).at(-1);
      if (!known) continue;
      if (config && config.roster_version < known.version)
        fail(`round ${round} uses roster ${config.roster_version} although roster ${known.version} was accepted`);
      for (const id of participants)
        if (known.away.has(id as PartyId) && config?.roster_version === known.version)
          fail(`${id} took part in round ${round} although roster ${known.version} revokes it`);
    }
  }
}
