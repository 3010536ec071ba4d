/** Upgrades a fleet that release 0.17.0 created and runs, and then adds the limit on scores. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { type PublishedSignal } from '@secagg/client';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import { extractRelease } from '@secagg/testbed/last-release';
import { Fleet, type Program } from '../support/fleet';

jest.setTimeout(300_000);

const IDS = ['router-0', 'router-1', 'router-2'];
const PAIR = 'm:general';
const REQUESTS = 2000;
const SWITCH = 'fleet policy --cluster default --max-scores-per-pair 250';
const fleet = new Fleet(IDS);
const released = extractRelease('8774a3e5');
let earlier: { round: number; signal: PublishedSignal['signal'] };

async function runReleased(line: string): Promise<Record<string, unknown>> {
  const command = [released('cli'), ...line.split(' '), '--json'];
  return JSON.parse((await promisify(execFile)(process.execPath, command, { cwd: fleet.root })).stdout);
}

async function restart(id: string, program: Program = findShippedProgram): Promise<void> {
  await fleet.nodes.get(id)?.stop();
  await fleet.startNode(id, {}, program);
}

async function report(): Promise<void> {
  const rows = new Array(REQUESTS).fill({ model: 'm', task: 'general', success: true, latency_s: 1, quality: 0.75 });
  for (const id of IDS) await fleet.node(id).client.postObservations(rows);
}

async function readServed(round: number, query = ''): Promise<PublishedSignal> {
  const read = async () =>
    (await (await fetch(`${fleet.node(IDS[0]).url}/v1/signal${query}`)).json()) as PublishedSignal;
  await eventually('the result', async () => (await read()).signal?.aggregation_round === round);
  return read();
}

const readLimit = (): number | undefined => fleet.directory.policy().clusters[0].layout?.pairs?.max_scores;
const trySwitch = (options = ''): Promise<string> => fleet.operate(`${SWITCH} ${options}`).then(JSON.stringify, String);
const readNotes = async (): Promise<string> => JSON.stringify((await fleet.status(IDS[0])).due);

beforeAll(async () => {
  fleet.url = `http://127.0.0.1:${await freePort()}`;
  const terms = `--owners several --nodes ${IDS.join()} --models m --every-s 60`;
  fleet.cluster = String((await runReleased(`fleet init acme --coordinator ${fleet.url} ${terms}`)).cluster);
  fleet.configure({ durationMs: HELD_ROUND_MS, trigger: { kind: 'manual' } });
  await fleet.startCoordinator({}, released);
  for (const id of IDS) await runReleased(`join ${fleet.url} @fleet/invitations/${id}.txt --dir ${id}`);
  await runReleased('routers approve --all');
  await Promise.all(IDS.map((id) => restart(id, released)));
  await fleet.waitForNodes();
  await report();
  const round = await fleet.runRound();
  earlier = { round, signal: (await readServed(round)).signal };
});
afterAll(() => fleet.close());

describe('during the upgrade', () => {
  it('rejects the limit while the coordinator is old', async () => {
    expect(await trySwitch()).toContain('the coordinator is too old; upgrade it to 0.18.0');
  });

  it('names the node that is too old', async () => {
    await fleet.coordinator?.stop();
    await fleet.startCoordinator({}, findShippedProgram);
    await Promise.all(IDS.slice(0, 2).map((id) => restart(id)));
    await fleet.waitForNodes();
    await eventually('only the old node', async () => (await trySwitch('--dry-run')).includes('connecting: router-2"'));
    expect(await trySwitch()).toContain('older than 0.18.0, or are still connecting: router-2; upgrade');
    expect(readLimit()).toBeUndefined();
  });
});

describe('after the upgrade', () => {
  beforeAll(async () => {
    await restart('router-2');
    await fleet.waitForNodes();
  });

  it('serves the result of release 0.17.0', async () => {
    expect((await readServed(earlier.round)).signal).toEqual(earlier.signal);
  });

  it('only recommends the limit with --owners', async () => {
    const { recommendation } = await fleet.operate('fleet upgrade --owners several --min-routers-per-pair 3');
    expect([readLimit(), recommendation]).toEqual([undefined, expect.stringContaining(SWITCH)]);
  });
});

describe('after the limit has been added', () => {
  let round: number;

  beforeAll(async () => {
    await report();
    await fleet.operate(SWITCH);
    await fleet.operate('fleet publish');
    await fleet.waitForPolicy(IDS);
    round = await fleet.runRound();
  });

  it('counts the requests from before the switch, with 250 scores per router', async () => {
    const {
      quality_samples: scores = NaN,
      unclamped,
      standard_errors: errors,
    } = (await readServed(round)).details[PAIR];
    expect(Math.abs(unclamped.total_samples - IDS.length * REQUESTS)).toBeLessThan(6 * errors.total_samples);
    expect(Math.abs(scores - IDS.length * 250)).toBeLessThan(6 * errors.total_samples);
  });

  it('pools the round with that of release 0.17.0', async () => {
    const { pooled, details } = await readServed(round, '?rounds=10');
    expect(pooled?.rounds).toEqual([round, earlier.round]);
    expect(Math.abs(details[PAIR].unclamped.quality_score! - 0.75)).toBeLessThan(
      6 * details[PAIR].standard_errors.quality_score!,
    );
  });

  it('still verifies the round of release 0.17.0', async () => {
    expect((await fleet.readResult(earlier.round)).signal.aggregation_round).toBe(earlier.round);
  });

  it('gives no notice to a member whose record is from release 0.17.0', async () => {
    expect(await readNotes()).not.toMatch(/terms_weakened|candidates_changed/);
  });

  it('notifies that member if the limit is removed again', async () => {
    await fleet.operate('fleet policy --cluster default --max-scores-per-pair off');
    await fleet.operate('fleet publish');
    await restart(IDS[0]);
    await fleet.waitForPolicy([IDS[0]]);
    expect(await readNotes()).toContain('2500 scores per pair instead of 250');
  });
});
