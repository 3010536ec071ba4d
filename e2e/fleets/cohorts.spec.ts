/** Runs two fleets and their parent, and kills the parent's process partway through. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ParentClient } from '@secagg/client';
import { openTotal } from '@secagg/protocol';
import { type Total } from '@secagg/schema';
import { bundled } from '@secagg/testbed/bundles';
import { freePort } from '@secagg/test-support/ports';
import { ServiceProcess } from '@secagg/sandbox/processes';
import { eventually } from '@secagg/test-support/wait';
import { secagg } from '../../apps/cli/test/support/secagg';
import { TrialFleet } from '../support/trial-fleet';

const [east, west] = ['east', 'west'].map((name) => new TrialFleet(['router-0', 'router-1'], name));
const folder = mkdtempSync(join(tmpdir(), 'secagg-parent-'));
let parentKey: Uint8Array;
let parentUrl: string;
let parent: ServiceProcess | undefined;
let client: ParentClient;

const readAuthority = (fleet: string): string =>
  readFileSync((fleet === 'east' ? east : west).at('fleet/authority.pub'), 'utf8').trim();

async function startParent(): Promise<void> {
  const script = await bundled('parent');
  const environment = { SECAGG_CONFIG: 'parent.json' };
  parent = new ServiceProcess({ name: 'parent', script, cwd: folder, environment });
  await parent.url;
}

beforeAll(async () => {
  for (const fleet of [east, west]) {
    const terms = ['--committee', '1', '--threshold', '1', '--candidates', 'router-0', '--min-participants', '2'];
    const plan = { keys: ['m:chat', 'n:chat'], minParticipantsPerGroup: 2, privacy: { rho: 'unsafe-none' } };
    await fleet.create([...terms, '--assumed-colluders', '0', '--unsafe-no-noise'], plan);
    await fleet.startCoordinator();
  }
  const made = await east.secagg('identity', 'create', join(folder, 'parent.key'));
  parentKey = new Uint8Array(Buffer.from(made.public_key as string, 'hex'));
  const port = await freePort();
  parentUrl = `http://127.0.0.1:${port}`;
  client = new ParentClient({ url: parentUrl });
  // Use the configuration from docs/reference/cohorts.md, with these fleets' values.
  const page = readFileSync(join(__dirname, '../../docs/reference/cohorts.md'), 'utf8');
  const values = [east, west].flatMap(({ name, cluster, url }) => [
    [`CLUSTER-OF-${name.toUpperCase()}`, cluster],
    [`CONTENT-OF-AUTHORITY.PUB-OF-${name.toUpperCase()}`, readAuthority(name)],
    [`https://${name}.example.org`, url],
  ]);
  const settings = [...values, ['8600', String(port)], ['3600000', '1000']].reduce(
    (text, [shown, value]) => text.replace(shown, value),
    /```json\n(.*?)```/s.exec(page)?.[1] ?? '',
  );
  writeFileSync(join(folder, 'parent.json'), settings);
  await startParent();
  for (const fleet of [east, west]) {
    const environment = {
      SECAGG_UNSAFE_NO_NOISE: 'true',
      SECAGG_PARENT_URL: parentUrl,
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

async function publish(fleet: TrialFleet, model: string, requests: number): Promise<void> {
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
const check = (authorities: readonly TrialFleet[]) =>
  east.secagg(
    ...['total', parentUrl, '--json', '--parent-key', Buffer.from(parentKey).toString('hex'), '--authority'],
    ...authorities.map((fleet, i) => `${['east', 'west'][i]}=${fleet.at('fleet/authority.pub')}`),
  );

/** Sums the requests per model–task pair over all totals, which reveals any double counting. */
const requestsIn = (all: readonly Total[]): number[] =>
  [0, 1].map((key) => all.reduce((sum, { sums, fields }) => sum + sums[key * fields.length] / fields[0].scale, 0));

/** Returns the weight, in requests, of a node's published and private priors for a model. */
async function getPriorWeights(fleet: TrialFleet, model: string): Promise<number[]> {
  const kinds = ['published', 'private'] as const;
  const packs = await Promise.all(kinds.map((kind) => fleet.node('router-0').client.priors({ kind })));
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
  const { status, out } = await secagg('status', parentUrl);
  expect(status).toBe(2);
  expect(out).toMatch(/^parent of 2 cohorts: degraded$/m);
  expect(out).toMatch(/^cohort {5}east {2}round \d+, received .* UTC; left out: unavailable: cannot reach/m);
  expect(out).toMatch(/^cohort {5}west {2}round \d+, received .* UTC$/m);
  expect(await parent?.stop()).toMatchObject({ code: 0 });
});
