/** Tests that real members erase a replaced epoch's secrets, although no round follows the replacement. */
import { cpSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { type TestPostgres } from '@secagg/fixtures/postgres';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { eventually } from '@secagg/test-support/wait';
import { lastRelease } from '@secagg/testbed/last-release';
import { Fleet } from '../support/fleet';

const SETTINGS = { SECAGG_EPOCH_GRACE_MS: '1000', SECAGG_POLL_WAIT_MS: '1000' };
const IDS = ['a', 'b', 'c', 'd', 'e', 'f'];

/** @param server stores the coordinator's data instead of the embedded database */
export function testReplacedEpochs(server?: TestPostgres): void {
  let fleet: Fleet;
  let epoch = 0;

  /** Reads a copy, because opening the original would modify it. */
  function listStoredEpochs(id: string): number[] {
    const copy = mkdtempSync(fleet.at('copy-'));
    cpSync(fleet.at(id, 'data'), copy, { recursive: true, filter: (path) => /(data|committee\.db.*)$/.test(path) });
    const store = new DatabaseSync(join(copy, 'committee.db'));
    const rows = store.prepare('SELECT epoch FROM epoch_secret').all();
    store.close();
    return rows.map(({ epoch }) => epoch as number);
  }

  const waitForCommittee = (ids: string): Promise<void> =>
    eventually(`a new committee of ${ids}`, async () => {
      const certificate = await fleet.client.currentEpoch();
      const body = certificate && epochMessage.decode(certificate.body);
      const members = body?.members.map(({ id }) => id).sort();
      if (!body || body.epoch <= epoch || members?.join() !== ids) return false;
      ({ epoch } = body);
      return true;
    });

  /** Checks that the node has exactly the active epoch's secrets, or none if it has no seat. */
  async function expectErased(id: string, replaced: number, hasSeat: boolean): Promise<void> {
    const erasure = new RegExp(`"epochs":\\[(\\d+,)*${replaced}[,\\]].*epoch secrets erased`);
    await eventually(`${id} to erase epoch ${replaced}`, () => erasure.test(fleet.node(id).log()));
    expect(listStoredEpochs(id).filter((stored) => stored >= replaced)).toEqual(hasSeat ? [epoch] : []);
  }

  async function changeCandidates(ids: string): Promise<void> {
    await fleet.operate(`fleet policy --candidates ${ids}`);
    await fleet.operate('fleet publish');
  }

  const startNode = (id: string): Promise<unknown> =>
    fleet.startNode(id, SETTINGS, id === 'a' ? lastRelease() : findShippedProgram);

  beforeAll(async () => {
    fleet = new Fleet(IDS);
    // The last release cannot read the terms that accompany a minimum per pair.
    await fleet.initialise({ options: '--models m --tasks chat --candidates a,b,c,d --min-routers-per-pair 1' });
    // A member that starts slowly must not leave an empty seat.
    fleet.configure({}, { epochSetupTimeoutMs: 600_000 });
    const databaseUrl = server?.createDatabase();
    await fleet.startCoordinator({ ...(databaseUrl && { DATABASE_URL: databaseUrl }) }, findShippedProgram);
    await fleet.enrol();
    await Promise.all(['a', 'b', 'c', 'd'].map(startNode));
    await waitForCommittee('a,b,c,d');
  });
  afterAll(() => fleet.close());

  it('every signer erases the old secrets, including a released node', async () => {
    const replaced = epoch;
    for (const id of fleet.nodes.keys()) expect(listStoredEpochs(id)).toContain(replaced);
    await fleet.operate('epoch start');
    await waitForCommittee('a,b,c,d');
    for (const id of fleet.nodes.keys()) await expectErased(id, replaced, true);
  });

  it('a released member erases them after it has missed the replacement', async () => {
    const replaced = epoch;
    await fleet.stopNode('a');
    await changeCandidates('b,c,d,e');
    await startNode('e');
    await waitForCommittee('b,c,d,e');
    expect(listStoredEpochs('a')).toContain(replaced);
    await startNode('a');
    await expectErased('a', replaced, false);
  });

  it('a former candidate erases them without knowing its successor', async () => {
    const replaced = epoch;
    await fleet.stopNode('a');
    await changeCandidates('c,d,e,f');
    await startNode('f');
    await waitForCommittee('c,d,e,f');
    await expectErased('b', replaced, false);
  });

  it('a member that returns as a router erases them', async () => {
    const replaced = epoch;
    await fleet.stopNode('c');
    await changeCandidates('b,d,e,f');
    await waitForCommittee('b,d,e,f');
    await fleet.operate('routers revoke c');
    const { public_key: key } = await fleet.operate('identity create', fleet.at('new.key'));
    await fleet.operate(`fleet issue c --roles router --public-key ${String(key)}`);
    await fleet.operate('fleet roster');
    await fleet.operate('fleet publish');
    cpSync(fleet.at('new.key'), fleet.at('c', 'identity.key'));
    expect(listStoredEpochs('c')).toContain(replaced);
    await startNode('c');
    await expectErased('c', replaced, false);
  });

  it('a returning member erases them although a later signer was revoked', async () => {
    const replaced = epoch;
    await fleet.stopNode('b');
    await changeCandidates('a,d,e,f');
    await startNode('a');
    await waitForCommittee('a,d,e,f');
    // Too few candidates remain for another epoch, so the coordinator repeats the certificate that `f` signed.
    await Promise.all(['a', 'f'].map((id) => fleet.stopNode(id)));
    await fleet.operate('routers revoke f');
    expect(listStoredEpochs('b')).toContain(replaced);
    await startNode('b');
    await expectErased('b', replaced, false);
    expect(fleet.node('b').log()).toMatch(/f was revoked.*epoch certificate rejected/);
  });
}
