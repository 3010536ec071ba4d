/** Converts each stored fleet that can no longer run rounds, with the commands that its services advise. */
import { readFileSync } from 'node:fs';
import { type Due } from '@secagg/coordinator-api/coordinator/replies';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import { REMOVED_MODES } from '@secagg/testbed/stored-fleets/names';
import { listDue } from '../advice/advice-case';
import { StoredFleet } from '../support/stored-fleet';

jest.setTimeout(300_000);

const REQUESTS_PER_NODE = 1500;
const SUCCESS_RATE = 0.6;
const MODES_WITH_CONSENT = ['sampled-rounds', 'unit-router'];

/** Returns the first advised command that starts with these words, and that resolves more than a note. */
const findCommand = (due: readonly Due[], name: string): readonly string[] | undefined =>
  due
    .flatMap(({ severity, remedies = [] }) => (severity === 'note' ? [] : remedies))
    .find(({ command }) => command?.join(' ').startsWith(name))?.command;

describe.each([...REMOVED_MODES, '0.1.0'])('the stored fleet %s', (name) => {
  const needsConsent = MODES_WITH_CONSENT.includes(name);
  let fleet: StoredFleet;
  let upgrade: string;
  /** Whether the conversion has stated that it weakens a term, for example by adding speed. */
  let isWeaker: boolean;

  async function restartNodes(): Promise<void> {
    for (const id of fleet.ids) await fleet.stopNode(id);
    await fleet.startNodes();
  }

  async function listReasons(id: string): Promise<string[]> {
    return (await listDue(fleet, id)).map(({ reason }) => reason);
  }

  beforeAll(async () => {
    fleet = await StoredFleet.unpack(name);
    fleet.configure({ durationMs: HELD_ROUND_MS, trigger: { kind: 'manual' } });
    await fleet.startCoordinator();
    await fleet.startNodes();
    const advised = findCommand(await listDue(fleet), 'fleet upgrade');
    if (!advised) throw new Error('the coordinator does not advise secagg fleet upgrade');
    upgrade = advised.join(' ');
  });
  afterAll(() => fleet?.close());

  if (needsConsent)
    it('needs an explicit option', async () => {
      const before = fleet.directory.policy().version;
      const { err } = await fleet.run(upgrade);
      expect(fleet.directory.policy().version).toBe(before);
      const [, option] = /repeat the command with (--unit request)/.exec(err) ?? [];
      upgrade += ` ${option}`;
    });

  it("gets every recommended term without a change to the coordinator's configuration", async () => {
    const configuration = readFileSync(fleet.coordinatorFile, 'utf8');
    const { warnings } = await fleet.operate(upgrade);
    isWeaker = String(warnings).includes('must consent to weaker terms');
    const { readers, clusters, protocol_versions: versions } = fleet.directory.policy();
    const pairs = { proofs: true, minimum: { routers: 3 }, quota: 12_500, max_scores: 250, max_requests: 2500 };
    expect({ readers, ...clusters[0] }).toMatchObject({
      readers: 'members',
      periods: {},
      layout: { input: 'requests', pairs },
      max_groups: 1,
      privacy_units: ['request'],
    });
    expect(versions).not.toContain(2);
    expect(readFileSync(fleet.coordinatorFile, 'utf8')).toBe(configuration);
    await fleet.waitForPolicy(fleet.ids);
  });

  if (needsConsent) {
    it('has nodes that decline rounds, also after many policies and a restart', async () => {
      const [id] = fleet.ids;
      // A node retains at most 32 earlier policies.
      for (let policies = 0; policies < (name === 'sampled-rounds' ? 33 : 0); policies++) {
        await fleet.operate('fleet policy');
        await fleet.node(id).client.putFleet(fleet.directory.documents());
      }
      await fleet.operate('fleet publish');
      await restartNodes();
      await fleet.waitForPolicy(fleet.ids);
      const { number } = await fleet.startRound();
      for (const id of fleet.ids) {
        await eventually(`${id} to decline`, async () => (await fleet.status(id)).last_refusal?.round === number);
        const { last_refusal: rejection, participations } = await fleet.status(id);
        expect(rejection?.check).toBe('limits.privacy_unit');
        expect(participations.map(({ round }) => round)).not.toContain(number);
      }
      fleet.clock.advance(HELD_ROUND_MS);
    });

    it('accepts the command that each node advises', async () => {
      for (const id of fleet.ids) {
        const values: Record<string, string> = { URL: fleet.url, DIRECTORY: fleet.at(id) };
        const command = findCommand(await listDue(fleet, id), 'join') ?? [];
        await fleet.secagg(...command.map((word) => values[word] ?? word), '--json');
      }
      await restartNodes();
    });
  }

  it('has nodes that report weaker terms only if the command stated them', async () => {
    for (const id of fleet.ids) expect((await listReasons(id)).includes('terms_weakened')).toBe(isWeaker);
    await fleet.acceptPolicy();
  });

  it('has no node that waits for consent', async () => {
    for (const id of fleet.ids) expect(await listReasons(id)).not.toContain('consent_needed');
  });

  it('publishes the new requests in an audited round', async () => {
    const { model, task } = fleet.manifest.pair;
    const createRow = (i: number) => ({ model, task, success: i < SUCCESS_RATE * REQUESTS_PER_NODE, latency_s: 2 });
    const rows = Array.from({ length: REQUESTS_PER_NODE }, (_, i) => createRow(i));
    for (const id of fleet.ids) await fleet.node(id).client.postObservations(rows);
    // Polls from before the conversion are still pending, and their marks would start the period too early.
    await fleet.skipTo(fleet.clock.nowMs + HOUR_MS);
    const round = await fleet.runRound();

    const { signal, details } = await fleet.readResult(round);
    const pair = `${model}:${task}`;
    const { total_samples: requests, success_rate: rate } = signal.reward_signals[pair];
    const { total_samples: requestError, success_rate: rateError } = details[pair].standard_errors;
    expect(Number(rateError)).toBeLessThan(0.02);
    expect(Math.abs(rate - SUCCESS_RATE)).toBeLessThan(6 * Number(rateError));
    expect(Math.abs(requests - fleet.ids.length * REQUESTS_PER_NODE)).toBeLessThan(6 * Number(requestError));
    for (const audited of [1, round]) expect((await fleet.run(`audit --round ${audited}`)).out).toMatch(/^VERIFIED/);
  });

  it('is no longer advised to upgrade', async () => {
    expect((await fleet.run('status --json')).out).not.toContain('fleet upgrade');
  });
});
