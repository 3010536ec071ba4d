/** Tests what the shortest commands sign and save, without a running coordinator. */
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { needsPosix } from '@secagg/test-support/platform';
import { FleetDirectory } from '../src/fleet-directory/fleet-directory';
import { unpackEarlierFleet, useShiftedClock } from './support/earlier-fleet';
import { secagg } from './support/secagg';

const root = mkdtempSync(join(tmpdir(), 'secagg-defaults-'));
afterAll(() => rmSync(root, { recursive: true }));
let fleets = 0;

const SIX_NODES = '--nodes router-0,router-1,router-2,router-3,router-4,router-5';
const URL = '--coordinator https://coordinator.example';
const SUCCESS = { status: 0, err: '' };

function prepare() {
  const directory = new FleetDirectory(join(root, `fleet-${fleets++}`));
  return {
    directory,
    run: (line: string) => secagg(...line.trim().split(' '), '--dir', directory.path),
    /** Omits the cluster's hash, which depends on a random salt. */
    readTerms(index = 0) {
      const { readers, committee, clusters, protocol_versions } = directory.policy();
      return { readers, committee, protocol_versions, ...clusters[index], cluster: undefined };
    },
  };
}

async function create(options: string) {
  const fleet = prepare();
  expect(await fleet.run(`fleet init acme ${options}`)).toMatchObject(SUCCESS);
  return fleet;
}

describe('a new fleet of reward signals', () => {
  it('has every protection', async () => {
    expect((await create(`--models m ${SIX_NODES}`)).readTerms()).toMatchObject({
      readers: 'members',
      min_participants_per_group: 5,
      min_assumed_colluders: 2,
      periods: { min_ms: 21_600_000 },
      layout: {
        pairs: { proofs: true, max_requests: 2500, max_scores: 250, quota: 12_500, minimum: { routers: 3 } },
      },
    });
  });

  describe.each(['', ' --epsilon 0.2', ' --input signals', ' --dev'])('with the options "%s"', (options) => {
    it.each(['', ` ${URL}`])('signs the terms for six routers without --nodes%s', async (url) => {
      const named = await create(`--models m --owners several ${SIX_NODES}${options}`);
      expect((await create(`--models m${url}${options}`)).readTerms()).toEqual(named.readTerms());
    });
  });

  it('assumes a router for every seat of a larger committee', async () => {
    const { committee, min_participants_per_group: minimum } = (await create('--models m --threshold 3')).readTerms();
    expect([committee.size, minimum]).toEqual([7, 6]);
  });

  it('needs models', async () => {
    expect(await prepare().run('fleet init acme')).toMatchObject({ err: expect.stringContaining('needs --models') });
  });

  it('accepts another policy before its first roster', async () => {
    const fleet = await create('--models m');
    expect(await fleet.run('fleet policy --cluster default --tasks chat')).toMatchObject(SUCCESS);
  });

  it('has the same terms as a trial, apart from periods and carried totals', async () => {
    const describeTerms = async (command: string) => {
      const { pairs, minimum, measures, readers, colluders, routers } = JSON.parse(
        (await prepare().run(`${command} --models m,n --tasks chat --dry-run --json`)).out,
      );
      return { pairs, minimum, measures, readers, colluders, routers };
    };
    const production = await describeTerms(`fleet init acme ${SIX_NODES} --carry off`);
    expect(production.minimum).toContain('1036 requests');
    expect(await describeTerms('fleet up trial --local')).toEqual(production);
  });
});

it('gives a vector fleet no pairs, and private results', async () => {
  const { readers, layout } = (await create(`${URL} --vector-length 4 --l2-bound 1`)).readTerms();
  expect([readers, layout?.pairs]).toEqual(['members', undefined]);
});

describe('a cluster that a later policy adds', () => {
  const MEMBERS = '--members a,b,c,d,e,f';
  useShiftedClock();

  it.each(['several', 'one'])('gets the terms of a new fleet with --owners %s', async (owners) => {
    const fleet = await create(`--owners ${owners} --models m --nodes a,b,c,d,e,f ${MEMBERS}`);
    expect(await fleet.run(`fleet policy --cluster us --models m ${MEMBERS}`)).toMatchObject(SUCCESS);
    expect(fleet.readTerms(1)).toEqual(fleet.readTerms(0));
  });

  it('needs models', async () => {
    const fleet = await create('--models m --dev');
    expect((await fleet.run('fleet policy --cluster us')).err).toContain('pass --models');
  });

  it('is the only cluster for which that command accepts models', async () => {
    const fleet = await create('--models m');
    expect((await fleet.run('fleet policy --cluster default --models n')).err).toContain('cluster add-model');
  });

  it('is not mistaken for a cluster whose name this copy lacks', async () => {
    const fleet = await create(
      `--models m ${SIX_NODES} --salt 0123456789abcdef --quotas off --max-scores-per-pair off`,
    );
    const before = fleet.readTerms();
    fleet.directory.writeRecord({ ...fleet.directory.record(), clusters: {} });
    expect(await fleet.run('fleet policy --cluster default --salt 0123456789abcdef')).toMatchObject(SUCCESS);
    expect(fleet.readTerms()).toEqual(before);
  });

  it('has periods, and leaves the rest of an earlier fleet unchanged', async () => {
    const fleet = prepare();
    await unpackEarlierFleet(fleet.directory.path, ['--cluster eu']);
    expect(await fleet.run(`fleet policy --cluster us --models m ${MEMBERS} --readers members`)).toMatchObject(SUCCESS);
    expect(fleet.readTerms(1)).toMatchObject({ periods: {}, layout: { pairs: { max_scores: 250 } } });
    expect(fleet.directory.record().owners).toBeUndefined();
  });

  it('has periods even if a cluster with pairs has none', async () => {
    const fleet = await create('--models m --dev');
    expect(await fleet.run(`fleet policy --cluster us --models m ${MEMBERS}`)).toMatchObject(SUCCESS);
    expect(fleet.readTerms(1).periods).toBeDefined();
  });

  it('is not public by default in a public fleet', async () => {
    const fleet = prepare();
    await unpackEarlierFleet(fleet.directory.path, ['--cluster eu']);
    const command = 'fleet policy --cluster vectors --unit router';
    expect((await fleet.run(command)).err).toMatch(/--readers members.*--readers anyone/);
    expect(await fleet.run(`${command} --readers members`)).toMatchObject(SUCCESS);
    expect(fleet.readTerms(1).readers).toBe('members');
  });
});

describe("the coordinator's URL", () => {
  const readHost = ({ directory }: ReturnType<typeof prepare>): string =>
    JSON.parse(readFileSync(directory.at('parties', 'coordinator', 'coordinator.json'), 'utf8')).host;

  describe.each([
    'http://secagg.example:8400',
    'HTTP://192.0.2.1',
    'http://0.0.0.0:8400',
    'http://[2001:db8::1]:8400',
    'http://127.0.0.1.example',
    'http://localhost:secret@secagg.example',
  ])('if it is %s', (url) => {
    it.each(['init acme', 'up acme'])('is rejected by fleet %s', async (command) => {
      const fleet = prepare();
      const { status, err } = await fleet.run(`fleet ${command} --models m --coordinator ${url}`);
      expect([status, err]).toEqual([2, expect.stringContaining('--allow-http')]);
      expect(err).not.toContain('secret');
      expect(existsSync(fleet.directory.path)).toBe(false);
    });

    it('is recorded by fleet coordinator only with --allow-http', async () => {
      const { run, directory } = await create('--models m');
      expect((await run(`fleet coordinator ${url}`)).status).toBe(2);
      expect(directory.record().coordinator).toBeUndefined();
      expect(await run(`fleet coordinator ${url} --allow-http`)).toMatchObject(SUCCESS);
      expect(directory.record().coordinator).toBeDefined();
    });
  });

  it.each([
    ['http://localhost:8400', '127.0.0.1'],
    ['http://127.0.0.2:8400', '127.0.0.2'],
    ['http://[::1]:8400', '::1'],
    ['https://secagg.example', '127.0.0.1'],
    ['http://secagg.example:8400 --allow-http', '::'],
  ])('%s makes the coordinator listen on %s', async (url, host) => {
    expect(readHost(await create(`--models m --coordinator ${url}`))).toBe(host);
  });
});

needsPosix(describe, 'file modes')('fleet.json', () => {
  const readMode = ({ directory }: ReturnType<typeof prepare>): number =>
    statSync(directory.at('fleet.json')).mode & 0o777;

  it('is private in a new fleet', async () => {
    expect(readMode(await create('--models m'))).toBe(0o600);
  });

  it('becomes private when a command next changes it', async () => {
    const fleet = await create('--models m');
    chmodSync(fleet.directory.at('fleet.json'), 0o644);
    await fleet.run('fleet issue a --roles router');
    expect(readMode(fleet)).toBe(0o600);
  });
});
