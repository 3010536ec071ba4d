/** The terminal forms of the `privacy` and `budget` commands. */
import { roundUpCost } from '../../privacy/round-up';
import { type Fields, hide, type TerminalForm, type TerminalForms } from '../form';
import { repeatOptions, suggest, suggestForService } from '../suggestions';
import { formatCluster } from '../../problems';

const roundCosts = (result: Fields): Fields =>
  Object.fromEntries(
    Object.entries(result).flatMap(([name, value]) =>
      typeof value === 'number' && name.includes('epsilon') ? [[name, roundUpCost(value)] as const] : [],
    ),
  );

const converted: TerminalForm = (result, invocation) => {
  const epsilon = roundUpCost(Number(result.epsilon));
  const plan = suggest(invocation, 'privacy plan --epsilon', epsilon, ...repeatOptions(invocation, 'delta'));
  return {
    // Users copy rho into settings, so it retains every digit.
    fields: { epsilon, rho: String(result.rho), tau: result.tau || undefined },
    next: epsilon > 0 ? ['estimate the noise of a round at this cost', plan] : undefined,
  };
};

export const PRIVACY_FORMS: TerminalForms = {
  'privacy rho-to-epsilon': converted,
  'privacy epsilon-to-rho': converted,
  'privacy sum': converted,
  'privacy plan': (result) => ({
    title: 'The estimated privacy cost and accuracy of one round:',
    fields: {
      ...roundCosts(result),
      ...hide('rho', 'tau', 'rho_with_all_participants', 'noise_per_router', 'sensitivity', 'dimension', 'protects'),
    },
    next: ['vary --routers and --requests to match your fleet, or add --json for the parameters of the noise'],
  }),
  'budget show': (result, invocation) => {
    const epsilon = result.epsilon as Fields;
    const amounts = Object.entries(result.rho as Fields).map(([amount, rho]) => ({
      amount,
      rho,
      epsilon: epsilon[amount],
    }));
    return {
      fields: { ...hide('rho', 'epsilon', 'protects', 'window_days'), delta: epsilon.delta, amounts },
      next: ['list the charges', suggestForService(invocation, 'budget history')],
    };
  },
  'budget history': ({ entries, next_before: before }, invocation) => ({
    fields: {
      ...hide('protects', 'next_before'),
      entries: (entries as Fields[]).map((entry) => ({
        ...entry,
        cluster: formatCluster(String(entry.cluster)),
      })),
    },
    next: before
      ? ['list earlier entries', suggestForService(invocation, 'budget history', '--before', before)]
      : ['see the remaining budget', suggestForService(invocation, 'budget show')],
  }),
};
