/** Rotates every key in docs/reference/fleet.md ("Changing keys") twice, in one fleet whose tests build on each other. */
import { execFile } from 'node:child_process';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { type PartyId } from '@secagg/schema';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { waitUntilPrepared } from '@secagg/testbed/held-round';
import { secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';

jest.setTimeout(600_000);

const NODE = 'router-1';
const fleet = new Fleet();
const rounds: number[] = [];

beforeAll(() => fleet.start({ options: '--models m --tasks chat', isExact: true }));
afterAll(() => fleet.close());

const locateKey = (id: string): string =>
  id === NODE ? fleet.at(id, 'identity.key') : fleet.directory.at('parties', id, 'identity.key');
const listSealing = (id: string): string[] =>
  id === NODE ? ['--id', id, '--store-key', fleet.at(id, 'store.key')] : [];
const readKeyFiles = (id: string): Buffer[] =>
  [locateKey(id), `${locateKey(id)}.next`].map((file) => readFileSync(file));
const tryNextKey = (id: string, ...options: string[]) =>
  secagg('identity', 'next', locateKey(id), ...listSealing(id), ...options);

async function readCertifiedKey(id: string): Promise<string> {
  const { certificates } = verifyFleet(fleet.directory.publicKey(), await fleet.client.fleet());
  return hex(certificates.get(id as PartyId)?.public_key ?? new Uint8Array());
}

async function restart(id: string): Promise<void> {
  if (id === 'coordinator') {
    await fleet.coordinator?.stop();
    await fleet.startCoordinator();
  } else if (id === NODE) await fleet.stopNode(id);
  await fleet.startNodes();
}

/** Generates the party's next key, restarts its service, and returns the public key. */
async function prepareKey(id: string): Promise<string> {
  const { public_key: key } = await fleet.operate('identity next', locateKey(id), ...listSealing(id));
  await restart(id);
  return String(key);
}

async function certify(id: string, key: string): Promise<void> {
  await fleet.operate(`fleet renew ${id} --public-key ${key}`);
  fleet.resetClient();
  expect(await readCertifiedKey(id)).toBe(key);
}

async function runFullRound(): Promise<void> {
  await fleet.waitForNodes();
  for (const id of fleet.ids) await fleet.observe(id, 3);
  const round = await fleet.runRound();
  expect((await fleet.readResult(round)).participants).toEqual(fleet.ids);
  rounds.push(round);
}

describe.each([1, 2])('in rotation %i', (rotation) => {
  it("finishes a round that spans the change of the coordinator's key", async () => {
    const key = await prepareKey('coordinator');
    const held = await fleet.startRound(`--max-participants ${fleet.ids.length}`);
    await waitUntilPrepared(
      fleet.ids.map((id) => fleet.node(id).client),
      held.number,
    );
    await certify('coordinator', key);

    const files = readKeyFiles('coordinator');
    expect((await tryNextKey('coordinator')).err).toContain('a round in progress may still need the key');
    expect(readKeyFiles('coordinator')).toEqual(files);

    rounds.push(await fleet.finishRound(held));
    await runFullRound();
  });

  it.each(['operator', NODE])('publishes a round with the new key of %s', async (id) => {
    await certify(id, await prepareKey(id));
    await runFullRound();
  });

  it('publishes a round with a new online freshness key', async () => {
    await fleet.operate('fleet freshness lend --days 90');
    await fleet.operate('fleet freshness renew', fleet.url);
    await runFullRound();
  });

  it('publishes a round with a new store key', async () => {
    const { previous } = await fleet.operate('identity change-store-key', fleet.at(NODE, 'store.key'));
    await restart(NODE);
    rmSync(String(previous));
    await runFullRound();
  });

  it('publishes a round with a new authority key', async () => {
    await fleet.operate('fleet hand-over');
    fleet.resetClient();
    expect(fleet.directory.handOvers()).toHaveLength(rotation);
    await runFullRound();
  });
});

describe('after both rotations', () => {
  it('audits every round and its decision', async () => {
    expect(rounds).toHaveLength(14);
    for (const round of rounds) {
      expect(await fleet.operate(`audit --round ${round}`)).toMatchObject({ verified: true, participants: fleet.ids });
      expect(await fleet.operate(`decision ${fleet.url} --round ${round}`)).toMatchObject({ verified: true });
    }
  });

  it('audits the regressions across the hand-overs', async () => {
    expect(await fleet.operate('audit --regressions')).toMatchObject({ verified: true, rounds });
  });

  it('warns if an audit relies on a former key', async () => {
    expect((await secagg('audit', '--round', '1')).err).toContain('round 1: verified with a former authority key');
  });

  it('trusts no former key with --authority', async () => {
    const { status, out, err } = await secagg(
      'audit',
      '--round',
      '1',
      '--authority',
      fleet.directory.at('authority.pub'),
    );
    expect([status, out + err]).toEqual([1, expect.stringContaining('bad_signature')]);
  });

  it("accepts the coordinator's configuration, whose roster names the first key", async () => {
    const env = { ...process.env, SECAGG_CONFIG: fleet.coordinatorFile };
    const args = [findShippedProgram('coordinator'), '--check-config'];
    expect((await promisify(execFile)(process.execPath, args, { env })).stdout).toContain('ok');
  });
});

describe('when another rotation starts', () => {
  it('changes no file if the coordinator is unreachable', async () => {
    const files = readKeyFiles('operator');
    await fleet.coordinator?.stop();
    const { err } = await tryNextKey('operator');
    await fleet.startCoordinator();
    expect(err).toContain('keep both files');
    expect(readKeyFiles('operator')).toEqual(files);
  });

  it('promotes only once if two commands run concurrently', async () => {
    const results = await Promise.all([tryNextKey('operator'), tryNextKey('operator')]);
    expect(results.filter(({ status }) => status === 0)).toHaveLength(1);
    const { public_key: key } = await fleet.operate('identity show', locateKey('operator'));
    expect(key).toBe(await readCertifiedKey('operator'));
  });

  it('prints the command that finishes an interrupted rotation', async () => {
    const { err } = await tryNextKey('operator');
    await fleet.operate(/run secagg (fleet renew .*)/.exec(err)?.[1] ?? err);
    fleet.resetClient();
    const { public_key: key } = await fleet.operate('identity show', `${locateKey('operator')}.next`);
    expect(key).toBe(await readCertifiedKey('operator'));
  });

  it('resumes after a kill between the promotion and the new key', async () => {
    const file = locateKey('coordinator');
    renameSync(`${file}.next`, file);
    writeFileSync(`${file}.next.new`, 'a partial draft', { mode: 0o600 });
    await restart('coordinator');
    await certify('coordinator', await prepareKey('coordinator'));
    await runFullRound();
  });
});
