/**
 * Tests the freshness commands: signing statements with documents, renewing them with an online key, and publishing
 * them.
 */
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expectMode } from '@secagg/test-support/platform';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import {
  freshnessOf,
  takeFreshness,
  type VerifiedFreshness,
  verifyFreshness,
} from '@secagg/protocol/internal/core/fleet/freshness';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import { claimUnreachableUrl, listen } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { json, secagg } from '../../test/support/secagg';
import { runCli } from '../program';

let folder: string;
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
  await json(...'fleet init acme --cluster eu --models m --committee 1 --threshold 1'.split(' '), ...dir());
});
afterEach(() => rmSync(folder, { recursive: true }));

const at = (...names: string[]) => join(folder, 'fleet', ...names);
const dir = () => ['--dir', at()];
const readBytes = (path: string) => new Uint8Array(readFileSync(path));
const readView = (from = at()) => {
  const key = new Uint8Array(Buffer.from(readFileSync(at('authority.pub'), 'utf8').trim(), 'hex'));
  const [policy, roster] = ['policy', 'roster'].map((name) =>
    signedMessage.decode(readBytes(join(from, `${name}.cbor`))),
  );
  return verifyFleet(key, { policy, roster });
};
/** Verifies the directory's statement as a party with no previous statement would. */
const statementIn = (from = at()): VerifiedFreshness => {
  const view = readView(from);
  const proof = freshnessProofMessage.decode(readBytes(join(from, 'freshness.cbor')));
  expect(takeFreshness({ view }, proof, Date.now())).toHaveLength(1);
  return verifyFreshness(view.authorityKey, view.fleet, proof);
};
const versionsIn = ({ statement }: VerifiedFreshness) =>
  Object.fromEntries(statement.documents.map(({ name, version }) => [name, version]));
const expectFailure = async (...args: string[]) => {
  const { status, err } = await secagg(...args);
  expect(status).toBe(1);
  return err;
};

it('signs a statement with every document of a new fleet', async () => {
  expect(readView).toThrow(/roster/);
  const made = await json('fleet', 'roster', ...dir());
  expect(made.statement).toMatchObject({ policy: 1, roster: 1, signed_by: 'authority' });
  const { policy } = readView();
  expect(policy.freshness).toEqual({ max_age_ms: 168 * 3_600_000, grace_ms: 24 * 3_600_000 });
  const freshness = statementIn();
  expect(freshnessOf({ view: readView(), freshness }, Date.now() + 167 * 3_600_000).state).toBe('fresh');

  await json('fleet', 'issue', 'router-0', '--roles', 'router', ...dir());
  await json('fleet', 'roster', '--revoke', 'router-0', ...dir());
  await json('fleet', 'policy', '--freshness-hours', '48', '--freshness-grace-hours', '0', ...dir());
  expect(versionsIn(statementIn())).toEqual({ policy: 2, roster: 2 });
  expect(readView().policy.freshness).toEqual({ max_age_ms: 48 * 3_600_000, grace_ms: 0 });
  const { statement } = statementIn();
  expect(statement.not_after_ms - statement.issued_at_ms).toBe(48 * 3_600_000);
  expect(await json('fleet', 'freshness', 'sign', '--hours', '2', ...dir())).toMatchObject({ policy: 2, roster: 2 });
  const short = statementIn().statement;
  expect(short.not_after_ms - short.issued_at_ms).toBe(2 * 3_600_000);

  await json('fleet', 'policy', '--freshness-hours', '0', ...dir());
  expect(readView().policy.freshness).toBeUndefined();
  await json('fleet', 'policy', '--clock-tolerance-s', '5', ...dir());
  expect(readView().policy.freshness).toBeUndefined();
  expect(await secagg('fleet', 'policy', '--freshness-grace-hours', '3', ...dir())).toMatchObject({ status: 2 });
});

describe('an online key', () => {
  /** The directory on the renewing machine, which does not have the authority's key. */
  const online = () => join(folder, 'online');
  const carry = (names: unknown) => {
    mkdirSync(online(), { recursive: true });
    for (const name of names as string[]) copyFileSync(at(name), join(online(), name));
  };

  it("renews statements within its delegation, without the authority's key", async () => {
    await json('fleet', 'roster', ...dir());
    const lent = await json('fleet', 'freshness', 'lend', '--days', '2', '--max-hours', '12', ...dir());
    expect(lent).toMatchObject({ serial: 1, max_hours: 12 });
    expectMode(at('freshness.key'), 0o600);
    carry(lent.carry);
    expect(existsSync(join(online(), 'authority.key'))).toBe(false);
    const renewed = await json('fleet', 'freshness', 'renew', '--dir', online());
    expect(renewed).toMatchObject({ policy: 1, roster: 1, signed_by: 'online key 1' });
    const { statement, key } = statementIn(online());
    expect(key?.serial).toBe(1);
    expect(statement.not_after_ms - statement.issued_at_ms).toBe(12 * 3_600_000);
    expect(await json('fleet', 'freshness', 'show', '--dir', online())).toMatchObject({
      statement: { signed_by: 'online key 1' },
      key: { serial: 1 },
    });
    // The next certificate gets a different serial number.
    expect(await json('fleet', 'issue', 'router-0', '--roles', 'router', ...dir())).toMatchObject({ serial: 2 });
  });

  it('cannot sign for outdated documents or be replaced by another key', async () => {
    await json('fleet', 'roster', ...dir());
    const { carry: names } = await json('fleet', 'freshness', 'lend', ...dir());
    carry(names);
    copyFileSync(at('roster.cbor'), join(folder, 'old-roster.cbor'));
    await json('fleet', 'roster', ...dir());
    carry(['roster.cbor']);
    await json('fleet', 'freshness', 'renew', '--dir', online());
    copyFileSync(join(folder, 'old-roster.cbor'), join(online(), 'roster.cbor'));
    expect(await expectFailure('fleet', 'freshness', 'renew', '--dir', online())).toContain(
      'copy the latest documents',
    );

    await json('identity', 'create', join(folder, 'another.key'));
    const another = ['--key', join(folder, 'another.key')];
    expect(await expectFailure('fleet', 'freshness', 'renew', ...another, ...dir())).toContain('is not the one');
    rmSync(at('freshness-key.cbor'));
    expect(await expectFailure('fleet', 'freshness', 'renew', ...dir())).toContain('lend');
  });
});

describe('publishing', () => {
  const taken: string[] = [];
  let server: Server;
  let url: string;
  beforeEach(async () => {
    taken.length = 0;
    server = createServer((request, response) => {
      taken.push(`${request.method} ${request.url}`);
      request.resume().on('end', () => response.writeHead(204).end());
    });
    url = await listen(server);
  });
  afterEach(() => new Promise((closed) => server.close(closed)));

  it('sends documents before the statement, even if one service is unreachable', async () => {
    await json('fleet', 'roster', ...dir());
    expect(await json('fleet', 'publish', url, ...dir())).toMatchObject({ published: { [url]: 'taken' }, policy: 1 });
    expect(taken.filter((each) => each.startsWith('PUT'))).toEqual(['PUT /v1/fleet', 'PUT /v1/freshness']);
    const unreachable = await claimUnreachableUrl();
    const { status, out, err } = await secagg('fleet', 'publish', unreachable, url, ...dir());
    expect(status).toBe(1);
    expect(err).toContain(`${unreachable}: unavailable`);
    expect((JSON.parse(out) as { published: Record<string, string> }).published[url]).toBe('taken');
  });

  it('publishes the revocation of an online key, which then cannot sign', async () => {
    await json('fleet', 'roster', ...dir());
    await json('fleet', 'freshness', 'lend', ...dir());
    await json('fleet', 'freshness', 'renew', ...dir());
    expect(statementIn().key?.serial).toBe(1);
    const revoke = ['fleet', 'freshness', 'revoke', '--coordinator', url, ...dir()];
    expect(await json(...revoke)).toMatchObject({ revoked: 1, published: { [url]: 'taken' }, roster: 2 });
    expect([...readView().revoked]).toEqual([1]);
    expect(statementIn().key).toBeUndefined();
    expect(await expectFailure('fleet', 'freshness', 'renew', ...dir())).toContain('the online key was revoked');
  });

  it('sends the renewed statement', async () => {
    await json('fleet', 'roster', ...dir());
    await json('fleet', 'freshness', 'lend', ...dir());
    expect(await json('fleet', 'freshness', 'renew', url, ...dir())).toMatchObject({ published: { [url]: 'taken' } });
    expect(taken).toEqual(['PUT /v1/freshness']);
  });
});

it('waits for a renewal interval longer than the maximum timer delay', async () => {
  await json('fleet', 'roster', ...dir());
  await json('fleet', 'freshness', 'lend', '--days', '365', ...dir());
  const longest = 2 ** 31 - 1;
  const real = setTimeout;
  const timers = jest.spyOn(globalThis, 'setTimeout').mockImplementation(((act: () => void, ms?: number) =>
    // This timer must neither fire nor keep the process alive.
    ms === longest ? undefined : real(act, ms)) as typeof setTimeout);
  const printed: string[] = [];
  void runCli(['fleet', 'freshness', 'renew', '--every', '600', ...dir()], {
    out: (text) => printed.push(text),
    err: (text) => printed.push(text),
  });
  await eventually('its pause', () => timers.mock.calls.some(([, ms]) => ms === longest));
  timers.mockRestore();
  expect(printed).toEqual([expect.stringContaining('issued_at')]);
});
