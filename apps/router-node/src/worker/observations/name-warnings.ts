/** Warns if a name or an alias stands for another model than it appears to. The warnings never affect a round. */
import { type Aliases, type AliasRules } from '@secagg/gateway-formats/aliases';
import { isAmbiguousModel } from '@secagg/gateway-formats/normalise-name';
import { type PairMatcher } from '@secagg/gateway-formats/pair-matcher';
import { type ObservationRow } from '@secagg/gateway-formats/rows';
import { type Warning, WARNING_TTL_MS } from '@secagg/node-feature/warning';
import { modelSchema, splitSignalKey } from '@secagg/schema';
import { formatNames, isWatchKey } from '@secagg/schema/internal';
import { type ObservationTables } from '../../store/observations/observation-tables';

const MAX_NAMES = 10;

const EFFECTS = {
  model_answers_differ:
    'are answered by another listed model, but rounds count a span under the model that it requested',
  model_label_differs: "count under their deployment's model, but routing applies the fleet's results for their label",
};

interface Mismatch {
  readonly code: keyof typeof EFFECTS;
  readonly target: string;
  readonly atMs: number;
}

const suggestAliases = (entries: readonly (readonly [string, string])[]): string =>
  `add ${JSON.stringify({ models: Object.fromEntries(entries) })} to aliasesFile, and restart the node`;

/** Retains the latest names. A name that cannot be a model's is ignored. */
function remember<Value>(recent: Map<string, Value>, name: string, value: Value): void {
  if (!modelSchema.safeParse(name).success) return;
  recent.delete(name);
  recent.set(name, value);
  const [oldest] = recent.keys();
  if (recent.size > MAX_NAMES) recent.delete(oldest);
}

export class MisnamedModels {
  private readonly recent = new Map<string, Mismatch>();
  /** When each ambiguous name was last reported. */
  private readonly ambiguous = new Map<string, number>();

  /** @param matcher undefined unless the policy signs pairs */
  note(row: ObservationRow, matcher: PairMatcher | undefined, atMs: number): void {
    if (!matcher) return;
    const { model: label, ranking_id: rankingId } = row.observation;
    const { servedModel: served = label, answeringModel: answering = served } = row;
    if (isAmbiguousModel(served) && matcher.matchModel(served) === undefined) remember(this.ambiguous, served, atMs);
    else if (answering !== served) {
      const target = matcher.matchModel(answering);
      if (target !== undefined && target !== matcher.matchModel(served))
        remember(this.recent, served, { code: 'model_answers_differ', target, atMs });
    } else if (rankingId !== undefined && served !== label && matcher.matchModel(label) === label) {
      const target = matcher.matchModel(served);
      if (target !== undefined && target !== label)
        remember(this.recent, label, { code: 'model_label_differs', target, atMs });
    }
  }

  check(nowMs: number): Warning[] {
    return [...this.checkMismatches(nowMs), ...this.checkAmbiguous(nowMs)];
  }

  private checkMismatches(nowMs: number): Warning[] {
    return Object.entries(EFFECTS).flatMap(([code, effect]) => {
      const aliases = [...this.recent]
        .filter(([, mismatch]) => mismatch.code === code && nowMs - mismatch.atMs < WARNING_TTL_MS)
        .map(([name, { target }]) => [name, target] as const);
      if (aliases.length === 0) return [];
      const detail = `calls to ${formatNames(aliases.map(([name]) => name))} ${effect}`;
      return { code, detail, action: `if each name always stands for one model, ${suggestAliases(aliases)}` };
    });
  }

  /** Suggests no alias, because the listed model with a similar name is usually a different one. */
  private checkAmbiguous(nowMs: number): Warning[] {
    const names = [...this.ambiguous].filter(([, atMs]) => nowMs - atMs < WARNING_TTL_MS).map(([name]) => name);
    if (names.length === 0) return [];
    const detail =
      `calls to ${formatNames(names)} stay out of rounds, because a name with the tag latest, or an Ollama name ` +
      'without a tag, does not identify a model';
    const action = 'if the fleet lists the model that you run, request it by a tag that states its size';
    return [{ code: 'model_name_ambiguous', detail, action }];
  }
}

/** Finds the listed models that a pattern renames. An exact rule is assumed to be deliberate. */
export function checkAliasPatterns(
  { buckets, catalogue }: Pick<ObservationTables, 'buckets' | 'catalogue'>,
  rules: AliasRules,
  aliases: Aliases,
): Warning[] {
  if (!Object.keys(rules.models).some((name) => name.includes('*'))) return [];
  const listed =
    buckets.signed?.models ?? catalogue.list().flatMap((key) => (isWatchKey(key) ? [] : splitSignalKey(key).model));
  const captured = [...new Set(listed)].filter((model) => {
    const target = aliases.model(model);
    return !Object.hasOwn(rules.models, model) && (buckets.matcher?.matchModel(target) ?? target) !== model;
  });
  if (captured.length === 0) return [];
  const warning = {
    code: 'alias_captures_model',
    detail:
      `the fleet lists ${formatNames(captured)}, but a pattern in aliasesFile counts these calls as ` +
      formatNames(captured.map((model) => aliases.model(model))),
    action: 'narrow the pattern, for example from gpt-4o-* to gpt-4o-20*, and restart the node',
  };
  return [warning];
}
