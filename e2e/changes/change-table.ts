/**
 * Every option of `secagg fleet policy` and `secagg cluster`, as a change to a running fleet. The changes of a series
 * apply to one fleet in order. coverage.spec.ts fails if an option is missing here.
 */
import { writeFileSync } from 'node:fs';
import { readJson } from '../../apps/cli/src/base/files';
import { type Fleet } from '../support/fleet';
import { type PolicyChoice } from '../support/policies';
import { type Environment } from '../support/services';

export interface Change {
  /** The words after `secagg`. `$URL`, `$CONFIG`, `$OPERATOR`, `$DIR` and `$PLANS` refer to the fleet under test. */
  readonly command: string;
  /** The settings that `$PLANS` changes in the cluster's plan. */
  readonly plan?: object;
  /** The command fails with this text, and the fleet stays as it was. */
  readonly rejects?: RegExp;
  /** The command, or the `fleet publish` that follows it, prints this text. */
  readonly warns?: RegExp;
  /** The command states that the members must consent, which they then do. */
  readonly isWeaker?: true;
  /** Performs the remaining step that the warning names. */
  readonly finish?: (fleet: Fleet, warning: RegExpExecArray) => Promise<unknown>;
  /** The highest epsilon of the next round, which must also exceed half of this value. */
  readonly epsilon?: number;
}

export interface Series extends PolicyChoice {
  readonly nodes: number;
  /** The options of `secagg join`. */
  readonly join?: string;
  readonly changes: readonly Change[];
}

export function writePlans(fleet: Fleet, plan: object = {}): string {
  const { clusters } = readJson(fleet.coordinatorFile) as { clusters: object[] };
  writeFileSync(fleet.at('plans.json'), JSON.stringify({ clusters: [{ ...clusters[0], ...plan }] }));
  return fleet.at('plans.json');
}

const applyPlan = (plan: object) => (fleet: Fleet) => fleet.operate('cluster apply', writePlans(fleet, plan));

async function restartNodes(fleet: Fleet, settings: Environment): Promise<void> {
  for (const id of [...fleet.nodes.keys()]) await fleet.stopNode(id);
  await fleet.startNodes(settings);
}

const POLICY = 'fleet policy --cluster default';

const publishPolicy = (options: string) => async (fleet: Fleet) => {
  await fleet.operate(`${POLICY} ${options}`);
  await fleet.operate('fleet publish');
};

export const SERIES = {
  'the privacy limits': {
    nodes: 5,
    options: '--models m --tasks chat',
    changes: [
      { command: `${POLICY} --epsilon 0.1 --dry-run --dir $DIR`, epsilon: 0.5 },
      { command: `${POLICY} --epsilon 0.3`, epsilon: 0.3 },
      {
        command: `${POLICY} --budget-protects event --epsilon 0.2`,
        warns: /set their node's budgetProtects/,
        epsilon: 0.2,
      },
      {
        command: 'cluster apply $PLANS',
        plan: { privacy: { epsilon: 0.8 } },
        warns: /limits rounds to epsilon 0.2/,
        epsilon: 0.2,
      },
      {
        command: `${POLICY} --budget-protects window --epsilon 0.8`,
        warns: /members must consent.* maxRoundRho, so each owner must set it to ([\d.]+)/,
        finish: (fleet, [, rho]) => restartNodes(fleet, { SECAGG_MAX_ROUND_RHO: rho }),
        epsilon: 0.8,
      },
      {
        command: `${POLICY} --budget-epsilon 0.6`,
        warns: /budget is spent.*sign a policy with a larger budget/,
        finish: publishPolicy('--budget-epsilon 8'),
      },
    ],
  },

  'a fleet without periods': {
    nodes: 5,
    policy: '--cluster default --owners one --dev --readers anyone --min-participants 4 --assumed-colluders 0',
    isExact: true,
    options: '--models m --tasks chat',
    changes: [
      {
        command: `${POLICY} --min-participants 5`,
        warns: /minParticipantsPerGroup: 4: .* at least 5; change the plan/,
        finish: applyPlan({ minParticipantsPerGroup: 5 }),
      },
      {
        command: `${POLICY} --require-noise`,
        warns: /does not allow rounds without noise; change the plan/,
        finish: applyPlan({ privacy: { epsilon: 0.5 } }),
      },
      { command: `${POLICY} --unit request --verified-inputs off`, isWeaker: true },
      { command: `${POLICY} --verified-inputs off --input signals --max-latency-s 30 --max-usd-per-million-tokens 50` },
      {
        command:
          'fleet policy --cluster other --new --salt 0123456789abcdef --models m --readers anyone --members router-0,router-1,router-2,router-3,router-4',
        warns: /no plan for; add the cluster/,
      },
      { command: `${POLICY} --periods --every-s 60`, rejects: /must list its routers; pass --members/ },
    ],
  },

  'the budget': {
    nodes: 5,
    options: '--models m --tasks chat',
    changes: [
      { command: `${POLICY} --rounds 1000`, epsilon: 0.2 },
      { command: `${POLICY} --epsilon 0.15 --delta 1e-8`, epsilon: 0.15 },
      { command: `${POLICY} --budget-epsilon 12`, warns: /members must consent to a larger budget/ },
      { command: `${POLICY} --budget-days 7`, warns: /members must consent to a shorter window/ },
      { command: `${POLICY} --budget-days 0` },
      { command: `${POLICY} --unsafe-no-noise`, warns: /rounds without noise are allowed/, epsilon: 0.15 },
      { command: `${POLICY} --unit router`, rejects: /unit/ },
    ],
  },

  'the contents of a round': {
    nodes: 5,
    options: '--models m --tasks chat',
    changes: [
      { command: 'cluster add-model M n --new --cluster default --coordinator $URL' },
      { command: 'cluster remove-model M' },
      { command: 'cluster add-task summary' },
      { command: 'cluster remove-task summary' },
      { command: `${POLICY} --tasks chat,translation` },
      { command: `${POLICY} --tasks chat,code_generation --dry-run`, warns: /discard the current period/ },
      {
        command: 'cluster watch m n --judge j --config $CONFIG --operator $OPERATOR --dir $DIR',
        rejects: /--every-s 86400/,
      },
      { command: `${POLICY} --requests-per-pair 500` },
      { command: `${POLICY} --requests-per-pair 500000`, rejects: /--requests-per-pair \d+ or less/ },
      { command: `${POLICY} --max-scores-per-pair 100`, warns: /each member's weight in quality/ },
      {
        command: `${POLICY} --quotas off --carry off --max-scores-per-pair off --dry-run`,
        isWeaker: true,
        warns: /discards the current period/,
      },
      { command: `${POLICY} --measures success,quality` },
      { command: `${POLICY} --min-routers-per-pair 1 --verified-inputs off`, isWeaker: true },
      { command: `${POLICY} --input signals`, rejects: /--max-scores-per-pair off/ },
      { command: `${POLICY} --input signals --max-scores-per-pair off`, isWeaker: true },
      {
        command: `${POLICY} --measures success,latency --dry-run`,
        isWeaker: true,
        warns: /each owner must update the router/,
      },
      { command: `${POLICY} --max-latency-s 10`, warns: /each owner must update .* signalMaxLatencyS/ },
      {
        command: `${POLICY} --input requests --every-s 120`,
        isWeaker: true,
        warns: /nodes now reject precomputed signals/,
      },
      {
        command: 'cluster set-vector --vector-length 4 --l2-bound 1',
        rejects: /privacy.unit: router: the policy .* allows request/,
      },
      { command: 'cluster stop-schedule', rejects: /secagg cluster apply/ },
    ],
  },

  'the watched models': {
    nodes: 5,
    hasPeriods: false,
    options: '--models m,n --tasks chat',
    changes: [
      { command: 'cluster watch m n --judge j' },
      { command: 'cluster unwatch' },
      { command: `${POLICY} --periods --every-s 60` },
    ],
  },

  'the committee and the fleet': {
    nodes: 6,
    options: '--models m --tasks chat',
    changes: [
      { command: `${POLICY} --min-participants all` },
      { command: `${POLICY} --assumed-colluders 2` },
      { command: `${POLICY} --quarantine-rounds 3 --misbehaviour exclude` },
      { command: 'fleet policy --clock-tolerance-s 120 --valid-days 30', isWeaker: true },
      { command: 'fleet policy --freshness-hours 48 --freshness-grace-hours 1' },
      { command: 'fleet policy --candidates router-2,router-3,router-4,router-5' },
      { command: 'fleet policy --committee 3 --threshold 2' },
      { command: 'fleet policy --committee 7 --threshold 3', rejects: /candidates/ },
      { command: 'fleet policy --suites rlwe-4096', rejects: /pad/ },
      { command: 'fleet policy --sealing xwing --suites pad' },
      {
        command: 'fleet policy --max-per-organisation 1',
        warns: /per-organisation limit.* name others .*--max-per-organisation/,
        async finish(fleet) {
          await publishPolicy('--max-per-organisation 0')(fleet);
          await fleet.acceptPolicy();
        },
      },
      { command: 'fleet policy --max-epoch-hours 1' },
    ],
  },

  'a cluster of vectors': {
    nodes: 5,
    policy: '--cluster default --unit example --vector-length 4 --l2-bound 1 --max-examples 10',
    join: '--unit example',
    changes: [
      { command: 'cluster set-vector --vector-length 8 --l2-bound 2 --max-examples 20' },
      { command: 'cluster set-vector --max-participants 5 --round-s 90' },
      { command: 'cluster set-vector --every-s 86400 --rounds 100' },
      { command: 'cluster stop-schedule' },
      { command: 'cluster add-model m', rejects: /has no models/ },
    ],
  },
} satisfies Record<string, Series>;

export type SeriesName = keyof typeof SERIES;

/** The series that `.ci/run all` runs. The scheduled tier runs the others. */
export const FREQUENT_SERIES: readonly SeriesName[] = ['the privacy limits', 'a fleet without periods'];
