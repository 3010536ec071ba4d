/** The most that one round may cost, which sets its least noise. Each node limits these terms with its own settings. */
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import { type Term } from '../term';
import { formatRhoLimit, formatRoundEpsilon, requestConsent, stateBriefly } from '../wording';
import { toUnits } from './budget';

const VECTOR_EPSILON = 1;

const EPSILON_IS_A_LIMIT =
  "--epsilon only raises the policy's limit; to spend more in each round, set privacy.epsilon in the coordinator's " +
  'plan with secagg cluster apply';

export const epsilon: Term<number> = {
  scope: 'cluster',
  option: {
    flags: '--epsilon <e>',
    group: 'Privacy',
    help: 'maximum privacy cost of one round',
    parse: ({ positive }) => positive,
  },
  default: {
    text: `${DEFAULT_ROUND_PLAN.epsilon}, or ${VECTOR_EPSILON} for vectors`,
    choose: ({ hasPairs }) => (hasPairs ? DEFAULT_ROUND_PLAN.epsilon : VECTOR_EPSILON),
  },
  write: (draft, value) => (draft.cluster.max_round_rho_units = toUnits(value, draft)),
  requires: null,
  finish: ({ cluster, options }) =>
    (cluster.max_round_rho_units = options.maxRoundUnits ?? cluster.max_round_rho_units),
  since: null,
  protection: null,
  wording: {
    show: ({ cluster }) => ({ 'maximum epsilon': formatRoundEpsilon(cluster.max_round_rho_units) }),
    warnAboutChange(before, { max_round_rho_units: units }) {
      if (units <= before.max_round_rho_units) return [];
      const effect = "a node declines rounds above its owner's maxRoundRho";
      return [EPSILON_IS_A_LIMIT, requestConsent('a higher epsilon', effect, formatRhoLimit(units))];
    },
  },
  weaker: [],
};

export const rounds: Term<number> = {
  scope: 'cluster',
  option: {
    flags: '--rounds <n>',
    group: 'Privacy',
    help:
      'instead of --epsilon, divide --budget-epsilon evenly among this many rounds; the schedule of a new ' +
      'vector fleet stops after them',
    parse: ({ positiveCount }) => positiveCount,
  },
  default: null,
  write: ({ cluster }, count) => (cluster.max_round_rho_units = Math.floor(cluster.budget_rho_units / count)),
  requires: ({ options }) =>
    options.rounds !== undefined &&
    options.epsilon !== undefined &&
    '--rounds and --epsilon are mutually exclusive; --budget-epsilon sets the total',
  since: null,
  protection: null,
  wording: {},
  weaker: [],
};

export const unsafeNoNoise: Term<true> = {
  scope: 'cluster',
  option: {
    flags: '--unsafe-no-noise',
    group: 'Privacy',
    help: 'allow rounds without noise; use only for tests with data that needs no protection',
    parse: null,
  },
  default: null,
  write: ({ cluster }) => (cluster.unsafe_no_noise = true),
  requires: ({ options }) =>
    options.unsafeNoNoise && options.requireNoise && '--unsafe-no-noise and --require-noise are mutually exclusive',
  since: null,
  protection: null,
  wording: {
    warn: ({ cluster }) => [
      cluster.unsafe_no_noise && 'rounds without noise are allowed; they provide no differential privacy',
    ],
    consent: ({ cluster }) =>
      cluster.unsafe_no_noise && stateBriefly('The policy also allows rounds without noise, which have no guarantee.'),
  },
  weaker: [],
};

export const requireNoise: Term<true> = {
  scope: 'cluster',
  option: { flags: '--require-noise', group: 'Privacy', help: 'forbid rounds without noise', parse: null },
  // A new cluster already forbids them.
  default: { text: 'forbidden', choose: () => undefined },
  write: ({ cluster }) => (cluster.unsafe_no_noise = false),
  requires: null,
  since: null,
  protection: null,
  wording: {},
  weaker: [],
};
