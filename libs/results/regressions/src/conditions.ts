/** Declares the conditions that nodes and the coordinator both derive from a regression report. */
import { type Actor, defineCondition } from '@secagg/conditions/condition';

interface Facts {
  readonly detail: string;
  /** The party that reads the report. */
  readonly actor: Actor;
}

export const modelRegressed = defineCondition<Facts>({
  reason: 'model_regressed',
  title: 'A model has become worse',
  summary: 'A model has [become worse](../features/regressions.md).',
  severity: 'due',
  detail: ({ detail }) => detail,
  remedies: ({ actor }) => [
    {
      actor,
      text: "confirm this on your own requests or with the model's provider, because a change in the members' shares of the requests can also cause it; an alarm never moves traffic",
    },
  ],
});

export const trafficCollapsed = defineCondition<Facts>({
  reason: 'traffic_collapsed',
  title: "A model's traffic has collapsed",
  summary: "A model's [traffic has collapsed](../features/regressions.md).",
  severity: 'note',
  detail: ({ detail }) => detail,
  remedies: ({ actor }) => [
    { actor, text: "check the provider's status, unless the routers have stopped using the model on purpose" },
  ],
});

export const historyIncomplete = defineCondition<{ rounds: readonly number[]; cause: string; actor: Actor }>({
  reason: 'regression_history_incomplete',
  title: 'The regression history is incomplete',
  summary: 'The [regression report](../features/regressions.md) lacks published rounds.',
  severity: 'note',
  detail({ rounds, cause }) {
    const subject =
      rounds.length === 1 ? `round ${rounds[0]}` : `${rounds.length} rounds from ${rounds[0]} to ${rounds.at(-1)}`;
    return `the regression report lacks ${subject}, because ${cause}`;
  },
  remedies: ({ actor }) => [
    {
      actor,
      text: "wait for new rounds to replace the gap; until then, other parties' reports can differ",
    },
  ],
});
