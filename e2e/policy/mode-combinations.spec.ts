/** Records which pairs of modes the CLI and the protocol reject, and with which check. */
import { type RoundPlan } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type ClusterPolicy, SecaggError } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { secagg } from '../../apps/cli/test/support/secagg';

type Verdict = string | undefined;

/** Tries each mode alone and with every later mode, and lists the combinations that have a verdict. */
async function listVerdicts<Mode>(
  modes: Record<string, Mode>,
  judge: (first: Mode, second: Mode) => Verdict | Promise<Verdict>,
): Promise<string[]> {
  const entries = Object.entries(modes);
  const lines: string[] = [];
  for (const [index, [name, first]] of entries.entries())
    for (const [otherName, second] of entries.slice(index)) {
      const verdict = await judge(first, second);
      if (verdict !== undefined) lines.push(`${name} + ${otherName}: ${verdict}`);
    }
  return lines;
}

it('retains the combinations of fleet init', async () => {
  const options = {
    owners: '--owners several',
    requests: '--input requests',
    signals: '--input signals',
    periods: '--periods',
    vectors: '--vector-length 8 --l2-bound 1',
    watch: '--watch m,n',
    lattice: '--suites rlwe-4096',
    xwing: '--sealing xwing',
  };
  const verdicts = await listVerdicts(options, async (...given) => {
    const models = given.includes(options.vectors) ? [] : ['--models m'];
    const line = ['fleet init acme --nodes a,b,c,d,e,f --dry-run', ...models, ...given].join(' ');
    const { status } = await secagg(...line.split(' '));
    return status === 0 ? undefined : `status ${status}`;
  });
  expect(verdicts).toMatchSnapshot();
}, 120_000);

it('rejects X-Wing with only lattice suites', async () => {
  const options = '--sealing xwing --suites rlwe-4096 --owners one --verified-inputs off';
  const { status, err } = await secagg(...`fleet init acme --models m --dry-run ${options}`.split(' '));
  expect([status, err]).toEqual([2, expect.stringContaining('no post-quantum claim; add pad to --suites')]);
});

interface RoundMode {
  readonly policy?: Partial<ClusterPolicy>;
  readonly plan?: Partial<RoundPlan>;
  readonly privacy?: Partial<RoundPlan['privacy']>;
}

const NOW = Date.UTC(2026, 0, 1);

function announce(first: RoundMode, second: RoundMode): void {
  const fleet = new LocalFleet({
    routers: 4,
    committee: { size: 4, threshold: 2 },
    random: unsafeSeededRandom('modes'),
    nowMs: NOW,
    cluster: { privacy_units: ['request'], ...first.policy, ...second.policy },
    policy: { protocol_versions: [1, 2, 3, 4], suites: ['pad', 'rlwe-4096'] },
  });
  fleet.startEpoch(NOW);
  const limits = { maxRequestsPerRouter: 100, minParticipantsPerGroup: 4, maxParticipants: 12 };
  const privacy = { unit: 'request', rho: 0.005, deltaInverse: 1e6, ...first.privacy, ...second.privacy } as const;
  const terms = { keys: ['m:general'], fields: defaultFields(), sendDelayMs: 0, durationMs: 1000 };
  fleet.announce({ ...terms, ...limits, privacy, ...first.plan, ...second.plan }, NOW);
}

it('retains the combinations of a policy and its announcements', async () => {
  const modes: Record<string, RoundMode> = {
    periods: { policy: { layout: createSignedLayout(), periods: { min_ms: 1000 } }, plan: { startMs: NOW - 1000 } },
    requests: { policy: { layout: createSignedLayout() } },
    signals: { policy: { layout: createSignedLayout({ input: 'signals' }) } },
    pairs: { policy: { layout: createSignedLayout({ pairs: { models: ['m'], maxRequests: 100, proofs: false } }) } },
    proofs: { policy: { layout: createSignedLayout({ pairs: { models: ['m'], maxRequests: 100 } }) } },
    vectors: {
      policy: { privacy_units: ['router'] },
      plan: { keys: [], fields: [], vector: { length: 8, l2Bound: 1 } },
      privacy: { unit: 'router' },
    },
    router: { policy: { privacy_units: ['router'] }, privacy: { unit: 'router', routerClipNorm: 200_000 } },
    lattice: { plan: { suite: 'rlwe-4096' } },
  };
  const verdicts = await listVerdicts(modes, (first, second) => {
    try {
      announce(first, second);
      return undefined;
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      return `${error.code} ${(error.details.check ?? error.details.path) as string}`;
    }
  });
  expect(verdicts).toMatchSnapshot();
}, 120_000);
