/** The privacy unit and its budget (docs/reference/rounds.md). Each node limits these terms with its own settings. */
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal/accountant/default-delta';
import { type ClusterPolicy } from '@secagg/schema';
import { type PrivacyUnit } from '@secagg/schema/internal/messages/fields';
import { type Draft } from '../draft';
import { type Term } from '../term';
import { countNoun, formatRhoLimit, requestConsent } from '../wording';

export const DEFAULT_BUDGET = { epsilon: 8, days: 30 } as const;

export const toUnits = (epsilon: number, { options }: Draft): number =>
  rhoToBudgetUnits(epsilonToRho(epsilon, options.delta ?? DEFAULT_DELTA));

/** Warns if training examples have a budget that refills. */
export function warnAboutRefill({ privacy_units: privacyUnits, budget_window_days: days }: ClusterPolicy): string[] {
  if (!privacyUnits.includes('example') || days === 0) return [];
  return [
    `the budget refills after ${countNoun(days, 'day')}, so it does not limit the total cost of an example that is used for ` +
      'longer; the authority can sign a lifetime budget with secagg fleet policy --cluster <id> --budget-days 0',
  ];
}

export const unit: Term<PrivacyUnit> = {
  scope: 'cluster',
  option: {
    flags: '--unit <unit>',
    group: 'Privacy',
    help: 'privacy unit: request for reward signals, and router or example for vectors',
    parse: ({ oneOf }) => oneOf('request', 'router', 'example'),
  },
  default: { text: 'request, or router for vectors', choose: ({ hasPairs }) => (hasPairs ? 'request' : 'router') },
  write: ({ cluster }, value) => (cluster.privacy_units = [value]),
  requires: null,
  since: null,
  protection: null,
  wording: {
    warnAboutChange: (before, { privacy_units: units }) => [
      before.privacy_units.some((earlier) => !units.includes(earlier)) &&
        requestConsent(
          'another privacy unit',
          "a node declines rounds whose unit is not its owner's privacyUnit",
          units.join(' or '),
        ),
    ],
  },
  weaker: [],
};

export const budgetEpsilon: Term<number> = {
  scope: 'cluster',
  option: {
    flags: '--budget-epsilon <e>',
    group: 'Privacy',
    help: 'maximum total privacy cost of all rounds in a window',
    parse: ({ positive }) => positive,
  },
  default: { text: String(DEFAULT_BUDGET.epsilon), choose: () => DEFAULT_BUDGET.epsilon },
  write: (draft, value) => (draft.cluster.budget_rho_units = draft.options.budgetUnits ?? toUnits(value, draft)),
  requires: null,
  since: null,
  protection: null,
  wording: {
    warnAboutChange: (before, { budget_rho_units: units }) => [
      units > before.budget_rho_units &&
        requestConsent(
          'a larger budget',
          "a node declines rounds once it has spent its owner's budgetRho",
          formatRhoLimit(units),
        ),
    ],
  },
  weaker: [],
};

/** In training, the same examples enter every round, so only a lifetime budget limits their total cost. */
export const budgetDays: Term<number> = {
  scope: 'cluster',
  option: {
    flags: '--budget-days <n>',
    group: 'Privacy',
    help: 'length of the budget window in days, or 0 for a lifetime budget',
    parse: ({ count }) => count,
  },
  default: {
    text: `${DEFAULT_BUDGET.days}, or 0 with --unit example`,
    choose: ({ options }) => (options.unit === 'example' ? 0 : DEFAULT_BUDGET.days),
  },
  retain: ({ cluster }, { options }) =>
    options.unit === 'example' && !cluster.privacy_units.includes('example') ? 0 : undefined,
  write: ({ cluster }, days) => (cluster.budget_window_days = days),
  requires: null,
  since: null,
  protection: null,
  wording: {
    warn: ({ cluster }) => warnAboutRefill(cluster),
    warnAboutChange: (before, { budget_window_days: days }) => [
      days > 0 &&
        days < (before.budget_window_days || Infinity) &&
        requestConsent(
          'a shorter window',
          "a node counts its spending over its owner's budgetWindowDays",
          String(days),
        ),
    ],
  },
  weaker: [],
};

export const budgetProtects: Term<'window' | 'event'> = {
  scope: 'cluster',
  option: {
    flags: '--budget-protects <what>',
    group: 'Privacy',
    help:
      'window: the budget limits all rounds in the window together; event: it limits only the rounds that ' +
      'contain a given request, so rounds can continue indefinitely',
    parse: ({ oneOf }) => oneOf('window', 'event'),
  },
  default: { text: 'window', choose: () => 'window' },
  write: ({ cluster }, value) => (cluster.budget_protects = value === 'event' ? value : undefined),
  requires: ({ cluster }) =>
    cluster.budget_protects === 'event' &&
    cluster.privacy_units.some((protectedUnit) => protectedUnit !== 'request') &&
    '--budget-protects event requires --unit request, because a router is in every round and must be ' +
      'protected over the whole window',
  since: null,
  protection: null,
  wording: {
    warn: ({ cluster }) => [
      cluster.budget_protects === 'event' &&
        'each request is protected individually, so protection weakens with the number of requests that a ' +
          "user sends; each owner must set their node's budgetProtects (SECAGG_BUDGET_PROTECTS) to event, or the node " +
          'can exhaust its budget and skip rounds for a whole window',
    ],
  },
  weaker: [],
};
