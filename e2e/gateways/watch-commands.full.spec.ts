/** The commands of a fleet's operator and of its members' owners, against a real coordinator. */
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { freePort } from '@secagg/test-support/ports';
import { parseWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { ComparingNode } from '@secagg/testbed/comparing-node';
import { MOCK_KEY, type MockGateway, startMockGateway } from '@secagg/test-support/mock-gateway';
import { FleetDirectory } from '../../apps/cli/src/fleet-directory/fleet-directory';
import { describeComparisons, setUpComparisons } from '../../apps/cli/src/features/compare/node-set-up';
import { getConfigPath, readNodeSettings, writeNodeSettings } from '../../apps/cli/src/node/node-directory';
import { withCoordinator } from '../../apps/cli/src/requests/clients';
import { Services } from '../support/services';
import { json, secagg } from '../../apps/cli/test/support/secagg';

jest.setTimeout(300_000);

const RECOMMENDED = '--owners several --nodes a,b,c,d,e,f';
const root = mkdtempSync(join(tmpdir(), 'secagg-watch-'));
const services = new Services();
let gateway: MockGateway;
let url: string;
let fleet: Record<string, unknown>;
let members = 0;

const run = (line: string) => json(...line.split(' '));
const getError = async (line: string): Promise<string> => (await secagg(...line.split(' '))).err;
const getOptIn = (): string => `--gateway ${gateway.url} --judge judge --traffic all --daily-requests 4,000`;

async function invite(directory = join(root, `member-${members}`)): Promise<{ command: string; directory: string }> {
  const { invitations } = await run(`routers invite router-${members++}`);
  const invitation = (invitations as { join: string }[])[0].join.split(' ').at(-1);
  return { command: `join ${url} ${invitation} --dir ${directory}`, directory };
}

/** Starts a node with its saved configuration, and returns its status. */
async function readStatus(directory: string): Promise<unknown> {
  const node = new Services();
  const nodeUrl = await node.start('router-node', join(directory, 'router-node.json'), { SECAGG_PORT: '0' });
  const headers = { authorization: `Bearer ${readFileSync(join(directory, 'token.key'), 'utf8').trim()}` };
  return (await fetch(`${nodeUrl}/v1/status`, { headers })).json().finally(() => node.close());
}

async function fetchWatched() {
  const directory = new FleetDirectory(String(process.env.SECAGG_FLEET_DIR));
  const catalogue = await withCoordinator(url, { directory }, (client) => client.catalogue(String(fleet.cluster)));
  return parseWatchKeys(catalogue?.keys ?? []);
}

/** Starts the fleet that later commands act on. */
async function startFleet(name: string, policy: string): Promise<void> {
  process.env.SECAGG_FLEET_DIR = join(root, name);
  url = `http://127.0.0.1:${await freePort()}`;
  fleet = await json(
    ...`fleet init f ${policy} --coordinator ${url} --watch usual,better,worse --judge judge`.split(' '),
    '--dir',
    join(root, name),
  );
  await services.start('coordinator', String(fleet.coordinator));
}

beforeAll(async () => {
  gateway = await startMockGateway();
  await startFleet('fleet', RECOMMENDED);
});
beforeEach(() => {
  process.env.SECAGG_GATEWAY_KEY = MOCK_KEY;
});
afterAll(async () => {
  delete process.env.SECAGG_FLEET_DIR;
  delete process.env.SECAGG_GATEWAY_KEY;
  await services.close();
  gateway.close();
  rmSync(root, { recursive: true, force: true });
});

describe('fleet init --watch', () => {
  const init = `fleet init f ${RECOMMENDED} --coordinator http://127.0.0.1:8400 --dry-run`;

  it('plans daily rounds at epsilon 0.5', () => {
    expect(JSON.parse(readFileSync(String(fleet.coordinator), 'utf8'))).toMatchObject({
      clusters: [{ privacy: { epsilon: 0.5 }, trigger: { everyMs: 86_400_000 } }],
    });
    expect(fleet.warnings).toBeUndefined();
  });

  it('announces the pairs before the first round', async () => {
    expect(await fetchWatched()).toMatchObject({ pairs: { length: 3 }, judge: 'judge' });
  });

  it('reports that seven gateways beat one, but six do not', async () => {
    expect(String(fleet.detection)).toMatch(/6 gateways.*too small to beat one gateway.*about 7 gateways/);
    const { detection } = await run(`${init} --watch usual,better,worse --routers 7`);
    expect(String(detection)).toContain('7 gateways');
    expect(String(detection)).not.toContain('too small');
  });

  it('reports that six suffice without the noise of carried totals', async () => {
    const { detection } = await run(`${init} --watch usual,better,worse --carry off`);
    expect(String(detection)).toContain('6 gateways');
    expect(String(detection)).not.toContain('too small');
  });

  it('estimates about 7 points for 40 gateways and one pair', async () => {
    const detection = String((await run(`${init} --watch a,b --routers 40`)).detection);
    expect(detection).toMatch(/\) detect a loss of [67](\.\d)? points/);
    expect(detection).not.toContain('too small');
  });

  it('warns if the budget cannot pay for daily rounds', async () => {
    expect(String((await run(`${init} --watch a,b --budget-epsilon 2`)).warnings)).toContain('pays for only');
  });

  it.each([
    ['--watch a,b --watch c,a', 'members compare a, b, c only'],
    ['--watch a,b --judge a', 'the judge a is also watched'],
    ['--watch a,b --routers 1,000', '1000 gateways'],
  ])('explains %s', async (options, message) => {
    expect(JSON.stringify(await run(`${init} ${options}`))).toContain(message);
  });

  it.each([
    ['--watch a', 'got 1'],
    ['--watch a, b', 'remove the spaces after its commas'],
    ['--watch a,A', 'differ only in case'],
    ['--watch a,b --judge j,k', 'one model'],
    ['--watch a,b --routers 5000', 'at most 1000'],
    ['--watch a,b --unit router', 'has been removed'],
    ['--models a --judge j', 'requires --watch'],
    ['--models a --tasks secagg.watch', 'reserved'],
  ])('rejects %s', async (options, message) => {
    expect(await getError(`${init} ${options}`)).toContain(message);
  });
});

describe('join', () => {
  it('prints the expected cost and the maximum', async () => {
    const { command, directory } = await invite();
    const output = JSON.stringify(await run(`${command} --watch usual,better ${getOptIn()}`));
    // 50 × (1,500 × ($4 + $1) + 2 × 2,250 × $0.10) / 1,000,000.
    expect(output).toMatch(/Expected cost: \$0.40 a day.*not measured.*Maximum: \$81.00 a day/);
    expect(output).not.toContain(MOCK_KEY);
    expect(readNodeSettings(directory)).toMatchObject({ shareModels: ['usual', 'better'], shareDailyRequests: 4000 });
  });

  it('withholds the expected cost if a price is unknown', async () => {
    const { comparisons, warnings } = await run(
      `${(await invite()).command} --watch usual,better ${getOptIn()} --judge own`,
    );
    expect(String(comparisons)).toContain('unknown, because the gateway has no price for own');
    expect(String(warnings)).toContain("the fleet's judge is judge");
  });

  it.each([
    ['--watch usual,beter', 'but not beter'],
    ['--watch usual', 'at least two'],
    ['--watch usual,better --traffic all', "--gateway, --judge, --daily-requests; the fleet's judge is judge"],
    ['--traffic all', 'requires --watch'],
  ])('rejects %s and writes nothing', async (options, message) => {
    const { command, directory } = await invite();
    expect(await getError(`${command} ${options}`)).toContain(message);
    expect(existsSync(directory)).toBe(false);
  });

  it("accepts the gateway's names if aliases map them", async () => {
    const { command, directory } = await invite();
    mkdirSync(directory);
    process.env.SECAGG_ALIASES_FILE = join(directory, 'aliases.json');
    writeFileSync(process.env.SECAGG_ALIASES_FILE, JSON.stringify({ models: { main: 'usual' } }));
    await run(`${command} --watch main,better ${getOptIn()}`).finally(() => delete process.env.SECAGG_ALIASES_FILE);
    expect(readNodeSettings(directory)?.shareModels).toEqual(['main', 'better']);
  });

  it('needs a second key for a node with private tests', async () => {
    const node = await ComparingNode.start(gateway.url);
    await node.process.kill();
    const command = `${(await invite(node.directory)).command} --watch usual,better --daily-requests 4000`;
    expect(await getError(command)).toContain('a second key');
    process.env.SECAGG_GATEWAY_KEY = 'sk-second';
    await run(command);
    expect(await readStatus(node.directory)).toHaveProperty('shared_comparisons');
    await run(`unwatch --dir ${node.directory}`);
    expect(readNodeSettings(node.directory)).toMatchObject({ compareTraffic: ['all'], compareKeyFile: 'gateway.key' });
    rmSync(dirname(node.directory), { recursive: true });
  });
});

describe('a member that has not opted in', () => {
  it('opts in with the printed command, and out again', async () => {
    const { command, directory } = await invite();
    const printed = /secagg (watch .*)/.exec(String((await run(command)).comparisons))![1];
    expect(readNodeSettings(directory)).not.toHaveProperty('shareModels');
    await run(printed.replaceAll("'", '').replace(' URL', ` ${gateway.url}`).replace(/N$/, '4000'));
    expect(await readStatus(directory)).toHaveProperty('shared_comparisons');
    await run(`unwatch --dir ${directory}`);
    expect(await readStatus(directory)).not.toHaveProperty('shared_comparisons');
  });
});

describe('a member that has opted in', () => {
  let directory: string;
  let advice: string;
  const watch = (options = ''): string => `watch usual,better --dir ${directory} ${options}`.trim();
  const change = (settings: object) => writeNodeSettings(directory, { ...readNodeSettings(directory), ...settings });
  const setUpTests = (options: object) =>
    change(setUpComparisons(directory, { candidates: ['worse'], ...options }, readNodeSettings(directory)!));

  beforeEach(async () => {
    const invited = await invite();
    directory = invited.directory;
    advice = String((await run(`${invited.command} --watch usual,better ${getOptIn()}`)).comparisons);
    process.env.SECAGG_GATEWAY_KEY = 'sk-second';
  });

  it('opts out with the printed command', async () => {
    expect(await run(/secagg (unwatch.*)/.exec(advice)![1])).toMatchObject({ comparisons: 'off' });
  });

  it('is warned that a new key needs --gateway', async () => {
    expect(String((await run(watch())).warnings)).toContain('also pass --gateway');
  });

  it('learns of a rejected key even if a file supplies the prices', async () => {
    const price = { usd_per_million_in: 1, usd_per_million_out: 1 };
    writeFileSync(join(root, 'prices.json'), JSON.stringify({ usual: price, better: price, judge: price }));
    const { comparisons } = await run(watch(`--gateway ${gateway.url} --prices ${root}/prices.json`));
    expect(String(comparisons)).toMatch(/rejected the key.*SECAGG_GATEWAY_KEY/);
  });

  it('is reminded of both costs when the node starts', () => {
    setUpTests({});
    expect(describeComparisons(getConfigPath(directory), 8500, false)).toMatch(/Tests cost.*unwatch --dir/s);
  });

  it('cannot give the shared key to private tests', () => {
    process.env.SECAGG_GATEWAY_KEY = MOCK_KEY;
    expect(() => setUpTests({})).toThrow('a second key');
  });

  it('never sends the shared key to another gateway', async () => {
    const moved = { gateway: `${gateway.url}/other`, traffic: ['all'] };
    expect(() => setUpTests(moved)).toThrow('secagg unwatch');
    await run(`unwatch --dir ${directory}`);
    setUpTests(moved);
    expect(await getError(watch())).toContain('a second key');
  });

  it('does not restart private tests that the owner has stopped', async () => {
    setUpTests({});
    change({ shareModels: undefined, compareTraffic: undefined });
    expect(await getError(watch('--traffic all'))).toContain('remove compareCandidates');
  });
});

function changeCopy(change: string): Promise<string> {
  copyFileSync(String(fleet.coordinator), join(root, 'copy.json'));
  return getError(`cluster ${change} --config ${root}/copy.json`);
}

describe('the cluster commands', () => {
  it.each(['watch a,b', 'unwatch'])('fail if %s edits only a copy', async (change) => {
    expect(await changeCopy(change)).toContain('serves a different catalogue');
  });

  it('change the models and retain the judge', async () => {
    await run('cluster watch usual, ollama/llama3.1:8b');
    expect(await fetchWatched()).toMatchObject({ models: ['ollama/llama3.1:8b', 'usual'], judge: 'judge' });
  });

  it('stop watching', async () => {
    await run('cluster unwatch');
    expect(await fetchWatched()).toEqual({ models: [], pairs: [] });
  });
});

describe('the cluster commands in a fleet without periods', () => {
  beforeAll(() => startFleet('dev', '--cluster eu --dev'));

  it('give a cluster without a schedule daily comparisons', async () => {
    const plan = {
      cluster: 'eu',
      models: ['usual', 'better', 'worse'],
      minParticipantsPerGroup: 5,
      maxParticipants: 9,
      privacy: { epsilon: 0.5 },
    };
    writeFileSync(join(root, 'plan.json'), JSON.stringify({ clusters: [plan] }));
    await run(`cluster apply ${root}/plan.json`);
    expect(await run('cluster watch a,b')).toMatchObject({ trigger: { everyMs: 86_400_000 } });
    expect(await fetchWatched()).toMatchObject({ models: ['a', 'b'] });
  });
});
