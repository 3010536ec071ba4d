/** Declares the conditions of the names that a gateway reports. */
import { defineCondition, type Remedy } from '@secagg/conditions/condition';
import { type AliasRules } from '@secagg/gateway-formats/aliases';
import { formatNames } from '@secagg/schema/internal/layout/signal-report';
import { formatRequests } from './outcome-phrases';

/** Maps reported models to listed ones. */
type AliasEntries = readonly (readonly [string, string])[];

export interface NearMatch {
  readonly key: string;
  /** The listed pair that the key resembles. */
  readonly nearest: string;
  /** The content of an aliases file that maps the key to that pair. */
  readonly aliases: Partial<AliasRules>;
  /** True if the names differ only in spelling. Otherwise, they may well be different models. */
  readonly isSpelling: boolean;
}

/** The busiest unlisted models of the last week. */
interface UnlistedWeek {
  readonly models: readonly (readonly [model: string, requests: number])[];
  readonly total: number;
  readonly isPartial: boolean;
  /** The names among them that can stand for a new model. */
  readonly candidates: readonly string[];
  /** Present if the policy has several clusters. */
  readonly cluster: string | undefined;
}

interface UnlistedNames {
  readonly week: UnlistedWeek | undefined;
  /** The pending requests with unlisted names. */
  readonly requests: number;
  readonly mostCommon: string | undefined;
  readonly nearMatch: NearMatch | undefined;
  /** False if neither a pending request nor the last round had a listed name. */
  readonly hasMatches: boolean;
}

const describeAliases = (aliases: Partial<AliasRules>): string =>
  `add ${JSON.stringify(aliases)} to aliasesFile, and restart the node`;

/**
 * A gateway's users can choose these names. Quotes protect a name from the shell, but the command itself would read a
 * leading hyphen as an option, or a comma as a separator.
 */
const PLAIN_NAME = /^[\p{L}\p{N}@][\p{L}\p{N} ()@+:./_-]*(?<! )$/u;

/** Returns the command that lists these models, without the names that it could misread. */
export function suggestAddModel(models: readonly string[], cluster?: string): Pick<Remedy, 'command'> {
  const names = models.filter((name) => PLAIN_NAME.test(name));
  if (names.length === 0) return {};
  return { command: ['cluster', 'add-model', ...names, ...(cluster === undefined ? [] : ['--cluster', cluster])] };
}

function describeWeek({ models, total, isPartial }: UnlistedWeek): string {
  const bound = isPartial ? 'at least ' : '';
  const counts = models.map(([model, requests]) => `${formatNames([model])} (${bound}${formatRequests(requests)})`);
  const percent = Math.min(100, Math.floor((100 * models.reduce((sum, [, requests]) => sum + requests, 0)) / total));
  return (
    `${bound}${percent}% of the last week's requests were for ${models.length === 1 ? 'a model' : 'models'} that ` +
    `the fleet does not list: ${counts.join(', ')}`
  );
}

const describePending = ({ requests, mostCommon }: UnlistedNames): string =>
  `rounds cannot use ${requests} pending ${requests === 1 ? 'request' : 'requests'}, because the ` +
  `catalogue lacks the model or task${mostCommon ? ` (most often ${mostCommon})` : ''}`;

const adviseOnWeek = ({ candidates, cluster }: UnlistedWeek): Remedy[] => [
  ...(candidates.length > 0
    ? [
        {
          actor: 'operator',
          text: 'if other members may use such a model, add it',
          ...suggestAddModel(candidates, cluster),
        } as const,
      ]
    : []),
  {
    actor: 'node_owner',
    text: 'if a model is private, map its name to itself in `aliasesFile` to remove it from this list',
  },
];

function adviseOnPending({ week, nearMatch, hasMatches }: UnlistedNames): Remedy[] {
  if (nearMatch) {
    const { key, nearest, aliases } = nearMatch;
    return [{ actor: 'node_owner', text: `if ${key} is the fleet's ${nearest}, ${describeAliases(aliases)}` }];
  }
  if (!hasMatches) {
    const text = 'no request matches; if the fleet lists the same models under other names, map them in `aliasesFile`';
    return [{ actor: 'node_owner', text }];
  }
  if (week) return [];
  return [
    { actor: 'node_owner', text: 'if the names are private, take no action: this is expected for your own models' },
    { actor: 'operator', text: 'add them if other members use them too' },
  ];
}

interface Mismatches {
  readonly aliases: AliasEntries;
  readonly mixedNames: readonly string[];
}

const formatReported = (aliases: AliasEntries): string => formatNames(aliases.map(([name]) => name));

/**
 * Suggests aliases only for the names that stand for one model.
 * @param fix what the gateway's owner can do about the other names
 */
export function adviseAliases({ aliases, mixedNames }: Mismatches, premise: string, fix: string): Remedy[] {
  const single = aliases.filter(([name]) => !mixedNames.includes(name));
  const mixed = aliases.filter(([name]) => mixedNames.includes(name));
  const remedies: Remedy[] = [];
  if (single.length > 0)
    remedies.push({
      actor: 'node_owner',
      text: `${premise}, ${describeAliases({ models: Object.fromEntries(single) })}`,
    });
  if (mixed.length > 0)
    remedies.push({ actor: 'gateway_owner', text: `several models answer as ${formatReported(mixed)}, so ${fix}` });
  return remedies;
}

const IF_SINGLE = 'if each name always stands for one model';
export const REPORT_BEHIND_ROUTER = 'report these calls from the gateway that selects the model, and add no alias';

export const namesUnlisted = defineCondition<UnlistedNames>({
  reason: 'names_unlisted',
  title: 'Some names are not in the catalogue',
  summary:
    'Requests have [names that the catalogue lacks](connect-your-router.md#names-and-aliases). It names [the ' +
    "last week's busiest unlisted models](#unlisted-models). This is a note, unless a pending name differs from a " +
    'listed one only in spelling, or neither the pending requests nor the last round had a match.',
  severity: ({ nearMatch, hasMatches }) => (nearMatch?.isSpelling || !hasMatches ? 'due' : 'note'),
  detail(facts) {
    const { week, nearMatch, hasMatches } = facts;
    if (!week) return describePending(facts);
    return nearMatch || !hasMatches ? `${describePending(facts)}; ${describeWeek(week)}` : describeWeek(week);
  },
  remedies: (facts) => [
    ...adviseOnPending(facts),
    ...(facts.week ? adviseOnWeek(facts.week) : []),
    ...(facts.requests > 0
      ? [{ actor: 'node_owner', text: 'list the pending names', command: ['names'] } as const]
      : []),
  ],
});

export const modelAnswersDiffer = defineCondition<Mismatches>({
  reason: 'model_answers_differ',
  title: 'Another model answered',
  summary:
    "A span's requested model [stands for another listed model](connect-your-router.md#names-with-signed-pairs).",
  severity: 'due',
  detail: ({ aliases }) =>
    `calls to ${formatReported(aliases)} are answered by another listed model, but rounds count a span under the ` +
    'model that it requested',
  remedies: (facts) => adviseAliases(facts, IF_SINGLE, REPORT_BEHIND_ROUTER),
});

export const modelLabelDiffers = defineCondition<Mismatches>({
  reason: 'model_label_differs',
  title: 'A group stands for another model',
  summary: 'A routed LiteLLM group [stands for another listed model](connect-your-router.md#names-with-signed-pairs).',
  severity: 'due',
  detail: ({ aliases }) =>
    `calls to ${formatReported(aliases)} count under their deployment's model, but routing applies the fleet's ` +
    'results for their label',
  remedies: (facts) => adviseAliases(facts, IF_SINGLE, 'give each model its own group, and add no alias'),
});

/** Suggests no alias, because the listed model with a similar name is usually a different one. */
export const modelNameAmbiguous = defineCondition<readonly string[]>({
  reason: 'model_name_ambiguous',
  title: 'A model name is ambiguous',
  summary:
    'Calls stay out of rounds because their name [does not identify a ' +
    'model](connect-your-router.md#names-with-signed-pairs).',
  severity: 'note',
  detail: (names) =>
    `calls to ${formatNames(names)} stay out of rounds, because a name with the tag latest, or an Ollama name ` +
    'without a tag, does not identify a model',
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: 'if the fleet lists the model that you run, request it by a tag that states its size',
    },
  ],
});

export const aliasCapturesModel = defineCondition<{ captured: readonly string[]; targets: readonly string[] }>({
  reason: 'alias_captures_model',
  title: 'An alias renames a listed model',
  summary:
    'An alias pattern renames a listed model, as `gpt-4o-*` does with `gpt-4o-mini`. Narrow the pattern, or add ' +
    'an exact rule for that model.',
  severity: 'due',
  detail: ({ captured, targets }) =>
    `the fleet lists ${formatNames(captured)}, but a pattern in aliasesFile counts these calls as ` +
    formatNames(targets),
  remedies: () => [
    { actor: 'node_owner', text: 'narrow the pattern, for example from gpt-4o-* to gpt-4o-20*, and restart the node' },
  ],
});
