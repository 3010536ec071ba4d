/** The signed policy determines a round's encoding, limits and noise, so the classes and the CLI must agree on it. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  createSecureAggregationKeys,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '@secagg/protocol';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type FleetPolicy, SignalAccumulator } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { policyMessage } from '@secagg/schema/internal/messages/fleet';
import { json } from '../../apps/cli/test/support/secagg';

const directory = mkdtempSync(join(tmpdir(), 'secagg-classes-policy-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const readPolicy = (fleet: string): FleetPolicy =>
  policyMessage.decode(signedMessage.decode(readFileSync(join(fleet, 'policy.cbor'))).body);

function selectSharedTerms({ clusters, committee, protocol_versions, readers }: FleetPolicy): object {
  const { cluster: _cluster, periods, ...terms } = clusters[0];
  return { terms, periodMs: periods?.min_ms, committee, protocol_versions, readers };
}

it.each([
  ['one', 3, 'a,b'],
  ['one', 6, 'a,b,c,d,e'],
  ['several', 6, 'a,b'],
  ['several', 20, 'a,b'],
] as const)(
  'the classes sign the terms of --owners %s for %d nodes and the models %s',
  async (owners, count, models) => {
    const catalogue = models.split(',').map((model, i) => `${model}:${i === 0 ? 'code' : 'chat'}`);
    const keys = createSecureAggregationKeys(count, { catalogue, owners });
    const fleet = join(directory, `${owners}-${count}`);
    await json(
      ...['fleet', 'init', 'trial', '--dir', fleet, '--owners', owners, '--input', 'signals'],
      // The classes store nothing between rounds.
      ...['--carry', 'off'],
      ...['--models', models, '--tasks', 'code,chat', '--nodes', keys.routers.map(({ id }) => id).join()],
    );
    expect(selectSharedTerms(keys.fleet.view.policy)).toEqual(selectSharedTerms(readPolicy(fleet)));
  },
);

describe('with 800 requests from each of six routers to a cheap model', () => {
  const PAIR = 'small:general';
  const request = { model: 'small', task: 'general', success: true, latency_s: 0.8, tokens: 1, cost_usd: 0.4e-6 };

  /** Runs a round in one process, under the layout that `fleet init` signs with these options. */
  async function aggregate(name: string, ...options: string[]) {
    const keys = createSecureAggregationKeys(6, { catalogue: [PAIR], owners: 'several' });
    const path = join(directory, name);
    await json(
      ...['fleet', 'init', 'trial', '--dir', path, '--owners', 'several', '--input', 'signals', ...options],
      ...['--carry', 'off', '--models', 'small', '--nodes', keys.routers.map(({ id }) => id).join()],
    );
    const { clusters, protocol_versions } = readPolicy(path);
    const fleet = new LocalFleet({
      routers: 6,
      committee: { size: 4, threshold: 2 },
      random: (length) => new Uint8Array(randomBytes(length)),
      nowMs: keys.clock(),
      clusterHash: keys.clusterHash,
      cluster: { ...keys.fleet.view.policy.clusters[0], layout: clusters[0].layout },
      policy: { protocol_versions, clock_tolerance_ms: keys.fleet.view.policy.clock_tolerance_ms },
      limits: keys.routers[0].party.limits,
    });
    const coordinator = new SecureRewardAggregatorCoordinator({ ...keys, fleet });
    for (const party of fleet.routers) {
      const accumulator = new SignalAccumulator({ latencyBoundSeconds: 5, costBoundUsdPerToken: 2e-6 });
      for (let i = 0; i < 800; i++) accumulator.add(request);
      const node = new SecureRewardAggregatorNode({ id: party.identity.id, party, clock: keys.clock }, coordinator);
      coordinator.collectContribution(node.encryptRewardSignal(accumulator.take()));
    }
    const outcome = coordinator.performSecureAggregation({ minParticipants: 6 });
    if (!outcome.signal) throw new Error(`the round has no result: ${outcome.reason}`);
    return outcome;
  }

  it("the default bounds give an error that exceeds the model's cost", async () => {
    const { details, noisy } = await aggregate('default-bounds');
    const { standard_errors: errors } = { ...details, ...noisy }[PAIR];
    expect(errors.avg_latency).toBeGreaterThan(request.latency_s / 4);
    expect(errors.cost_efficiency).toBeGreaterThan(request.cost_usd);
  });

  it('lower bounds publish its latency and cost', async () => {
    const bounds = ['--max-latency-s', '5', '--max-usd-per-million-tokens', '2'];
    const { signal } = await aggregate('lower-bounds', ...bounds);
    const { avg_latency, cost_efficiency = NaN } = signal.reward_signals[PAIR];
    expect(Math.abs(avg_latency - request.latency_s)).toBeLessThan(0.2);
    expect(Math.abs(cost_efficiency - request.cost_usd)).toBeLessThan(0.15e-6);
  });
});
