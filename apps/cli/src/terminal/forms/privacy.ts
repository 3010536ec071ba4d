/** The terminal forms of the `privacy` and `budget` commands. */
import { type ConsentReceipt } from '@secagg/client';
import { roundUpCost } from '@secagg/dp-noise/internal/round-up';
import { type BudgetHistory, type BudgetReport } from '../../privacy/budget-report';
import { type planPrivacy } from '../../privacy/plan';
import { hide, type TerminalForm, type TerminalForms } from '../form';
import { type Fields } from '../../base/text-layout';
import { repeatOptions, suggest, suggestForService } from '../suggestions';
import { formatCluster } from '../../status/problems';

type PrivacyPlan = ReturnType<typeof planPrivacy>;

const roundCosts = (result: PrivacyPlan): Fields =>
  Object.fromEntries(
    Object.entries(result).flatMap(([name, value]) =>
      typeof value === 'number' && name.includes('epsilon') ? [[name, roundUpCost(value)] as const] : [],
    ),
  );

type StandardErrors = Readonly<Record<string, number | undefined>>;

/** The headings and units of the table in `round result`. */
const ERROR_UNITS: Readonly<Record<string, readonly [label: string, scale: number] | undefined>> = {
  total_samples: ['requests', 1],
  success_rate: ['success %', 100],
  avg_latency: ['mean latency s', 1],
  cost_efficiency: ['USD/1M tokens', 1e6],
};

const labelErrors = (errors: StandardErrors): Fields =>
  Object.fromEntries(
    Object.entries(errors).map(([name, error]) => {
      const [label, scale] = ERROR_UNITS[name] ?? [name, 1];
      return [label, error && Number((scale * error).toPrecision(3))];
    }),
  );

interface PrivacyCost {
  readonly epsilon: number;
  readonly rho: number;
  readonly tau: number;
  readonly delta: number;
}

const converted: TerminalForm<PrivacyCost> = (result, invocation) => {
  const epsilon = roundUpCost(result.epsilon);
  const plan = suggest(invocation, 'privacy plan --epsilon', epsilon, ...repeatOptions(invocation, 'delta'));
  return {
    // Users copy rho into settings, so it retains every digit.
    fields: { epsilon, rho: String(result.rho), tau: result.tau || undefined },
    next: epsilon > 0 ? ['estimate the noise of a round at this cost', plan] : undefined,
  };
};

/** In the budget mode `event`, the limit does not apply to the total, and the remaining amount never decreases. */
const EVENT_AMOUNTS = Object.entries({
  budget: 'limit per request',
  request: 'highest cost of a request',
  spent: 'all rounds (not limited)',
  open: 'open rounds',
});

export const PRIVACY_FORMS = {
  'privacy rho-to-epsilon': converted,
  'privacy epsilon-to-rho': converted,
  'privacy sum': converted,
  'privacy plan': (result: PrivacyPlan) => ({
    title: 'The estimated privacy cost and accuracy of one round:',
    fields: {
      ...roundCosts(result),
      standard_errors: labelErrors(result.standard_errors),
      ...hide<PrivacyPlan>(
        'rho',
        'tau',
        'rho_with_all_participants',
        'noise_per_router',
        'sensitivity',
        'dimension',
        'protects',
      ),
      // With quotas, these values only repeat the ledger's.
      ...(result.quotas && hide<PrivacyPlan>('at_limit_epsilon_in_window', 'at_limit_epsilon_of_budget')),
    },
    next: ['vary --routers and --requests to match your fleet, or add --json for the parameters of the noise'],
  }),
  'privacy accept': ({ policy_version: version, changes }: ConsentReceipt, invocation) => ({
    title: `Your node accepts the terms of version ${version} of the policy.`,
    fields: { policy_version: undefined, changes: changes.length > 0 ? changes : undefined },
    next: ['check that the node can join rounds', suggestForService(invocation, 'status')],
  }),
  'budget show': (result: BudgetReport, invocation) => {
    const epsilon: Readonly<Record<string, number | null>> = result.epsilon;
    const raised: typeof epsilon | undefined = result.bound?.reason ? result.bound.epsilon : undefined;
    const rows: Readonly<Record<string, number | null>> = result.rho;
    const labels = result.protects === 'event' ? EVENT_AMOUNTS : Object.keys(rows).map((amount) => [amount, amount]);
    const amounts = labels.map(([amount, label]) => ({
      amount: label,
      rho: rows[amount],
      ...(raised
        ? { charged_epsilon: epsilon[amount], epsilon_with_limits: raised[amount] }
        : { epsilon: epsilon[amount] }),
    }));
    return {
      fields: {
        ...hide<BudgetReport>('ledger', 'rho', 'epsilon', 'bound', 'protects', 'window_days', 'remaining_rounds'),
        delta: result.epsilon.delta,
        amounts,
      },
      next:
        result.ledger === 'coordinator'
          ? ["check a member's own budget with `secagg budget show` on its node's machine"]
          : ['list the charges', suggestForService(invocation, 'budget history')],
    };
  },
  'budget history': ({ entries, next_before: before }: BudgetHistory, invocation) => ({
    fields: {
      ...hide<BudgetHistory>('protects', 'next_before'),
      entries: entries.map((entry) => ({
        ...entry,
        cluster: formatCluster(invocation.target, entry.cluster),
      })),
    },
    next: before
      ? ['list earlier entries', suggestForService(invocation, 'budget history', '--before', before)]
      : ['see the remaining budget', suggestForService(invocation, 'budget show')],
  }),
} satisfies TerminalForms;
