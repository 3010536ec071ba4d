/** Warns if a name or an alias stands for another model than it appears to. The warnings never affect a round. */
import { type Condition } from '@secagg/conditions/condition';
import { type Aliases, type AliasRules } from '@secagg/gateway-formats/aliases';
import { isAmbiguousModel } from '@secagg/gateway-formats/normalise-name';
import { type PairMatcher } from '@secagg/gateway-formats/pair-matcher';
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { WARNING_TTL_MS } from '@secagg/node-feature/warning';
import { splitSignalKey } from '@secagg/schema';
import { modelSchema } from '@secagg/schema/internal/signal/key';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type ObservationTables } from '../../store/observations/observation-tables';
import {
  aliasCapturesModel,
  modelAnswersDiffer,
  modelLabelDiffers,
  modelNameAmbiguous,
} from '../../conditions/name-conditions';
import { AnsweringModels } from './answering-models';

const MAX_NAMES = 10;

const MISMATCHES = [modelAnswersDiffer, modelLabelDiffers];

interface Mismatch {
  readonly kind: (typeof MISMATCHES)[number];
  readonly target: string;
  readonly atMs: number;
}

/** Retains the latest names. A name that cannot be a model's is ignored. */
function remember<Value>(recent: Map<string, Value>, name: string, value: Value): void {
  if (!modelSchema.safeParse(name).success) return;
  recent.delete(name);
  recent.set(name, value);
  const [oldest] = recent.keys();
  if (recent.size > MAX_NAMES) recent.delete(oldest);
}

export class MisnamedModels {
  private recent = new Map<string, Mismatch>();
  /** When each ambiguous name was last reported. */
  private ambiguous = new Map<string, number>();
  /** A rollback retains these, because the repeated reports have the same answers. */
  private readonly answers = new AnsweringModels();

  /** @param matcher undefined unless the policy signs pairs */
  note(row: ReportedRow, matcher: PairMatcher | undefined, atMs: number): void {
    if (!matcher) return;
    const { model: label, ranking_id: rankingId } = row.observation;
    const { servedModel: served = label, answeringModel: answering = served } = row;
    // The span of a failed call can repeat the requested name as that of the answering model.
    if (row.answeringModel !== undefined && row.observation.success) this.answers.add(served, answering, matcher, atMs);
    else if (row.tracer === undefined && rankingId !== undefined && row.servedModel !== undefined)
      this.answers.add(label, served, matcher, atMs);
    if (isAmbiguousModel(served) && matcher.matchModel(served) === undefined) remember(this.ambiguous, served, atMs);
    else if (answering !== served) {
      const target = matcher.matchModel(answering);
      if (target !== undefined && target !== matcher.matchModel(served))
        remember(this.recent, served, { kind: modelAnswersDiffer, target, atMs });
    } else if (rankingId !== undefined && served !== label && matcher.matchModel(label) === label) {
      const target = matcher.matchModel(served);
      if (target !== undefined && target !== label)
        remember(this.recent, label, { kind: modelLabelDiffers, target, atMs });
    }
  }

  /** Returns a function that restores the present state. */
  save(): () => void {
    const recent = new Map(this.recent);
    const ambiguous = new Map(this.ambiguous);
    return () => {
      this.recent = recent;
      this.ambiguous = ambiguous;
    };
  }

  check(nowMs: number): Condition[] {
    return [...this.checkMismatches(nowMs), ...this.checkAmbiguous(nowMs)];
  }

  /** Lists the names under which several models have recently answered. No alias is correct for such a name. */
  listMixedNames(nowMs: number): string[] {
    return this.answers.listMixedNames(nowMs);
  }

  private checkMismatches(nowMs: number): Condition[] {
    const mixedNames = this.listMixedNames(nowMs);
    return MISMATCHES.flatMap((kind) => {
      const aliases = [...this.recent]
        .filter(([, mismatch]) => mismatch.kind === kind && nowMs - mismatch.atMs < WARNING_TTL_MS)
        .map(([name, { target }]) => [name, target] as const);
      return aliases.length === 0 ? [] : kind({ aliases, mixedNames });
    });
  }

  private checkAmbiguous(nowMs: number): Condition[] {
    const names = [...this.ambiguous].filter(([, atMs]) => nowMs - atMs < WARNING_TTL_MS).map(([name]) => name);
    return names.length === 0 ? [] : [modelNameAmbiguous(names)];
  }
}

/** Finds the listed models that a pattern renames. An exact rule is assumed to be deliberate. */
export function checkAliasPatterns(
  { buckets, catalogue }: Pick<ObservationTables, 'buckets' | 'catalogue'>,
  rules: AliasRules,
  aliases: Aliases,
): Condition[] {
  if (!Object.keys(rules.models).some((name) => name.includes('*'))) return [];
  const listed =
    buckets.signed?.models ?? catalogue.list().flatMap((key) => (isWatchKey(key) ? [] : splitSignalKey(key).model));
  const captured = [...new Set(listed)].filter((model) => {
    const target = aliases.model(model);
    return !Object.hasOwn(rules.models, model) && (buckets.matcher?.matchModel(target) ?? target) !== model;
  });
  if (captured.length === 0) return [];
  return [aliasCapturesModel({ captured, targets: captured.map((model) => aliases.model(model)) })];
}
