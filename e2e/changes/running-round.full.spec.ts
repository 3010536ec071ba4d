/** Tests what an operator can read from a coordinator while a round is in progress. */
import { type HeldRound } from '@secagg/testbed/held-round';
import { onTerminal, secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from '../support/fleet';

jest.setTimeout(300_000);

const fleet = new Fleet();
let first: HeldRound;
beforeAll(async () => {
  await fleet.start({ options: '--models m --tasks chat' });
  first = await fleet.startRound('--max-participants 5');
});
afterAll(() => fleet.close());

describe('during the first round', () => {
  it('explains how to wait for a result', async () => {
    const { status, err } = await secagg('round', 'result');
    expect([status, err]).toEqual([1, expect.stringMatching(/no_decision: round 1 is in progress.*--wait-s/)]);
  });
});

describe('during the second round', () => {
  beforeAll(async () => {
    await fleet.finishRound(first);
    await fleet.startRound();
  });

  it("prints the first round's result, and mentions the second", async () => {
    const { status, out, err } = await secagg('round', 'result');
    expect([status, JSON.parse(out)]).toEqual([0, await fleet.readResult(1)]);
    expect(err).toContain('round 2 is in progress, so this is the result of round 1');
  });

  it.each([
    ['--round 2', 'no_decision'],
    ['--wait-s 1', 'round 2 has not finished'],
  ])('prints no earlier result with %s', async (options, text) => {
    const { status, out, err } = await secagg('round', 'result', ...options.split(' '));
    expect([status, out, err]).toEqual([1, '', expect.stringContaining(text)]);
  });

  it("shows the coordinator's ledger for its URL", async () => {
    const { rho, epsilon } = (await fleet.client.budget(fleet.cluster))!;
    expect(rho.spent).toBeGreaterThan(rho.open);
    expect(await fleet.operate(`budget show ${fleet.url}`)).toMatchObject({
      ledger: 'coordinator',
      cluster: 'default',
      rho,
      epsilon,
    });
    expect((await onTerminal('budget', 'show', fleet.url)).out).toContain("coordinator's ledger");
  });

  it('explains that only nodes have a history of charges', async () => {
    expect((await secagg('budget', 'history', fleet.url)).err).toContain("pass a router-node's URL");
  });

  it('rejects a requested round above the signed epsilon', async () => {
    const { err } = await secagg('round', 'start', '--force', '--epsilon', '3');
    expect(err).toMatch(/a round would cost epsilon 3 .* allows at most epsilon 0.5/);
  });
});
