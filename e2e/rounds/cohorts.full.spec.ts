/** Runs two recommended fleets and their parent, and kills the parent's process partway through. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ParentClient } from '@secagg/client';
import { ServiceProcess } from '@secagg/fixtures/processes';
import { openTotal } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { type Total } from '@secagg/schema/internal/messages/total';
import { freePort } from '@secagg/test-support/ports';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { eventually } from '@secagg/test-support/wait';
import { secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';

const [east, west] = ['east', 'west'].map((name) => new Fleet(['router-0', 'router-1', 'router-2'], name));
const folder = mkdtempSync(join(tmpdir(), 'secagg-parent-'));
const PARENT_TOKEN = 'the-token-of-the-parent';
const parentTokenFile = join(folder, 'token.key');
let parentKey: Uint8Array;
let parentUrl: string;
let parent: ServiceProcess | undefined;
let client: ParentClient;

const readAuthority = (fleet: string): string =>
  readFileSync((fleet === 'east' ? east : west).at('fleet/authority.pub'), 'utf8').trim();

async function startParent(): Promise<void> {
  const script = findShippedProgram('parent');
  const environment = { ...east.clock.environment, SECAGG_CONFIG: 'parent.json', SECAGG_TOKEN_FILE: parentTokenFile };
  parent = new ServiceProcess({ name: 'parent', script, cwd: folder, environment });
  await parent.url;
}

beforeAll(async () => {
  for (const fleet of [east, west]) {
    await fleet.initialise({ options: '--models m,n --tasks chat --committee 3', isExact: true, minRouters: 3 });
    const { token } = await fleet.operate('login add parent --file logins');
    writeFileSync(fleet.at('login.key'), String(token), { mode: 0o600 });
    await fleet.startCoordinator({ SECAGG_LOGINS_FILE: fleet.at('logins') });
    await fleet.enrol();
  }
  const made = await east.secagg('identity', 'create', join(folder, 'parent.key'));
  parentKey = new Uint8Array(Buffer.from(made.public_key as string, 'hex'));
  const port = await freePort();
  parentUrl = `http://127.0.0.1:${port}`;
  client = new ParentClient({ url: parentUrl, token: PARENT_TOKEN });
  // Use the configuration from docs/features/cohorts.md, with these fleets' values.
  const page = readFileSync(join(__dirname, '../../docs/features/cohorts.md'), 'utf8');
  const values = [east, west].flatMap(({ name, cluster, url }) => [
    [`CLUSTER-OF-${name.toUpperCase()}`, cluster],
    [`CONTENT-OF-AUTHORITY.PUB-OF-${name.toUpperCase()}`, readAuthority(name)],
    [`https://${name}.example.org`, url],
  ]);
  const settings = [...values, ['8600', String(port)], ['3600000', '1000']].reduce(
    (text, [shown, value]) => text.replace(shown, value),
    /```json\n(.*?)```/s.exec(page)?.[1] ?? '',
  );
  const config = JSON.parse(settings) as { cohorts: object[] };
  const cohorts = [east, west].map((fleet, i) => ({ ...config.cohorts[i], tokenFile: fleet.at('login.key') }));
  writeFileSync(join(folder, 'parent.json'), JSON.stringify({ ...config, cohorts }));
  writeFileSync(parentTokenFile, PARENT_TOKEN, { mode: 0o600 });
  await startParent();
  for (const fleet of [east, west]) {
    const environment = {
      SECAGG_PARENT_URL: parentUrl,
      SECAGG_PARENT_TOKEN_FILE: parentTokenFile,
      SECAGG_PARENT_POLL_MS: '500',
      SECAGG_PARENT_KEY: Buffer.from(parentKey).toString('hex'),
    };
    await fleet.startNodes(environment);
  }
});

afterAll(async () => {
  await parent?.kill();
  await client?.close();
  for (const fleet of [east, west]) await fleet.close();
  rmSync(folder, { recursive: true, force: true });
});

async function publish(fleet: Fleet, model: string, requests: number): Promise<void> {
  const row = { model, task: 'chat', success: true, latency_s: 1 };
  await fleet.node('router-1').client.postObservations(Array.from({ length: requests }, () => row));
  await fleet.runRound();
}

/** Fetches all totals. */
async function totals(without?: string): Promise<Total[]> {
  const found: Total[] = [];
  for (;;) {
    const after = found.at(-1)?.closed_ms ?? 0;
    const signed = await client.total({ after, ...(without === undefined ? {} : { without }) });
    if (!signed) return found;
    found.push(openTotal(parentKey, signed));
  }
}

/** Verifies the totals using only the authorities' keys. */
const check = (authorities: readonly Fleet[]) =>
  east.secagg(
    ...['total', parentUrl, '--json', '--token-file', parentTokenFile],
    ...['--parent-key', Buffer.from(parentKey).toString('hex'), '--authority'],
    ...authorities.map((fleet, i) => `${['east', 'west'][i]}=${fleet.at('fleet/authority.pub')}`),
  );

/** Sums the requests per model–task pair over all totals, which reveals any double counting. */
const requestsIn = (all: readonly Total[]): number[] =>
  ['m:chat', 'n:chat'].map((key) =>
    all.reduce((sum, { keys, sums, fields }) => sum + sums[keys.indexOf(key) * fields.length] / fields[0].scale, 0),
  );

/** Returns the weight, in requests, of a node's published and private priors for a model. */
async function getPriorWeights(fleet: Fleet, model: string): Promise<number[]> {
  const kinds = ['published', 'private'] as const;
  const packs = await Promise.all(kinds.map((kind) => fleet.node('router-0').client.priors({ kind, task: 'chat' })));
  return packs.map((found) => Math.round(found?.pack.priors.find((prior) => prior.model === model)?.mass ?? 0));
}

const roundsIn = (all: readonly Total[]): string[] =>
  all.flatMap(({ rounds }) => rounds.map(({ fleet, round }) => `${fleet}/${round}`));

it('counts each round in exactly one verifiable total despite crashes', async () => {
  await publish(east, 'm', 30);
  await publish(west, 'n', 50);
  await eventually('both are counted', async () => requestsIn(await totals()).join() === '30,50');
  expect(requestsIn(await totals('east'))).toEqual([0, 50]);
  // A node learns about a model that only the other fleet has used. Its own fleet's rounds count once, and other fleets
  // count for at most 20 requests.
  await eventually('both learn', async () => {
    const found = await Promise.all(
      [east, west].flatMap((fleet) => ['m', 'n'].map((model) => getPriorWeights(fleet, model))),
    );
    return found.join(' ') === '30,30 0,20 0,20 50,50';
  });

  await eventually(
    'the node has every total',
    async () => (await east.status('router-0')).totals?.kept === (await totals('east')).length,
  );
  const { totals: shown } = await east.status('router-0');
  expect(shown).toMatchObject({ kept: (await totals('east')).length, newest: expect.any(String) });

  await parent?.kill();
  await publish(west, 'n', 7);
  await startParent();
  await eventually('the round from the outage is counted', async () => requestsIn(await totals()).join() === '30,57');
  const rounds = roundsIn(await totals());
  expect(new Set(rounds).size).toBe(rounds.length);
  const verdict = await check([east, west]);
  expect([verdict.verified, (verdict.totals as unknown[]).length]).toEqual([true, (await totals()).length]);
  await expect(check([west, east])).rejects.toThrow('"code": "bad_signature"');

  // An unreachable cohort is left out, and the others continue.
  await east.coordinator?.stop();
  await publish(west, 'm', 5);
  await eventually('the other one is counted', async () => requestsIn(await totals()).join() === '35,57');
  await eventually('the parent to report the outage', async () => (await fetch(`${parentUrl}/readyz`)).status === 503);
  const { status, out } = await secagg('status', parentUrl, '--token-file', parentTokenFile);
  expect(status).toBe(2);
  expect(out).toMatch(/^parent of 2 cohorts: degraded$/m);
  expect(out).toMatch(/^cohort {5}east {2}round \d+, received .* UTC; left out: unavailable: cannot reach/m);
  expect(out).toMatch(/^cohort {5}west {2}round \d+, received .* UTC$/m);
  expect(await parent?.stop()).toMatchObject({ code: 0 });
});
