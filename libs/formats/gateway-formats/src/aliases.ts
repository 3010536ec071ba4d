/** Validates and applies aliases, which map the gateway's model and task names to the fleet's names. */
import { SecaggError, signalKey, splitSignalKey } from '@secagg/schema';
import { describeFirstIssue } from '@secagg/schema/internal/input';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { modelSchema, taskSchema } from '@secagg/schema/internal/signal/key';
import * as z from 'zod';

export const MAX_RULES = 1000;
const MAX_LENGTH = 200;
const MAX_STARS = 3;
/** Matches white space or an invisible formatting character at either end of a name. */
const OUTER_SPACE = /^[\s\p{Cf}]|[\s\p{Cf}]$/u;

const stars = (text: string): number => text.split('*').length - 1;

/**
 * Builds the schema for aliases, which map the gateway's names to the fleet's. A rule matches an exact name or a
 * pattern with `*`. A `*` in the target stands for the text that the pattern's first `*` matched. Exact names take
 * precedence, and patterns are tried in order.
 */
const rulesFor = (nameSchema: z.ZodString) =>
  z
    .record(
      z
        .string()
        .min(1)
        .max(MAX_LENGTH)
        .refine((pattern) => stars(pattern) <= MAX_STARS, { error: `a pattern may contain at most ${MAX_STARS} '*'` }),
      z
        .string()
        .min(1)
        .max(MAX_LENGTH)
        .refine((name) => stars(name) <= 1, { error: "a target may contain at most one '*'" })
        .superRefine((name, context) => {
          const problem = OUTER_SPACE.test(name)
            ? 'it begins or ends with white space'
            : nameSchema.safeParse(name).error?.issues[0].message;
          if (problem)
            context.addIssue({ code: 'custom', message: `invalid target ${JSON.stringify(name)}: ${problem}` });
        })
        .meta({ ...nameSchema.meta(), maxLength: nameSchema.maxLength }),
    )
    .refine((table) => Object.entries(table).every(([pattern, name]) => stars(name) === 0 || stars(pattern) > 0), {
      error: "a target may contain '*' only if its pattern does",
    })
    // Renaming must be idempotent, because waiting observations can be renamed more than once.
    .refine(
      (table) => {
        const findTarget = indexRules(table);
        return Object.values(table).every((name) => stars(name) > 0 || (findTarget(name) ?? name) === name);
      },
      { error: 'a target is itself renamed by another rule' },
    );

export const aliasRules = z.strictObject({
  models: rulesFor(modelSchema).default({}),
  tasks: rulesFor(taskSchema).default({}),
});
export type AliasRules = z.infer<typeof aliasRules>;
export const NO_ALIASES: AliasRules = { models: {}, tasks: {} };
export const isEmpty = ({ models, tasks }: AliasRules): boolean =>
  Object.keys(models).length === 0 && Object.keys(tasks).length === 0;

export interface Aliases {
  model(name: string): string;
  task(name: string): string;
  /** Returns true if a rule matches the model, even if that rule retains the name. */
  hasModel(name: string): boolean;
  /** Returns true if a rule names the model as its target. */
  isModelTarget(name: string): boolean;
}

export function createAliases({ models, tasks }: AliasRules): Aliases {
  const findModel = indexRules(models);
  const findTask = indexRules(tasks);
  const targets = new Set(Object.values(models));
  return {
    model: (name) => findModel(name) ?? name,
    task: (name) => findTask(name) ?? name,
    hasModel: (name) => findModel(name) !== undefined,
    isModelTarget: (name) => targets.has(name),
  };
}

/** Applies aliases to a model–task pair. Returns the key unchanged if the result would be invalid. */
export function aliasedKey(aliases: Aliases, key: string): string {
  const renamed = unlessRefused(() => {
    const { model, task } = splitSignalKey(key);
    const ownModel = aliases.model(model);
    const ownTask = aliases.task(task);
    return ownModel === model && ownTask === task ? key : signalKey(ownModel, ownTask);
  });
  return renamed ?? key;
}

/** @throws SecaggError `invalid` if the value is not a valid set of rules. `details.path` names the alias. */
export function parseAliases(value: unknown): AliasRules {
  // Check the count first, because validating each rule is slow.
  for (const [path, table] of Object.entries(value ?? {}) as [string, unknown][])
    if (Object.keys(table ?? {}).length > MAX_RULES)
      throw new SecaggError('invalid', `aliases: too many aliases (limit: ${MAX_RULES})`, {
        path: path.slice(0, MAX_LENGTH),
      });
  const result = aliasRules.safeParse(value);
  if (result.success) return result.data;
  const { path, message } = describeFirstIssue(result.error);
  const hint = path === '' ? '; put the rules under "models" or "tasks", as in {"models": {"my-name": "gpt-4o"}}' : '';
  throw new SecaggError('invalid', `aliases: ${message}${hint}`, { path });
}

interface Pattern {
  readonly order: number;
  /** The pattern split at each `*`. */
  readonly parts: readonly string[];
  readonly target: string;
}

function indexRules(table: Readonly<Record<string, string>>): (name: string) => string | undefined {
  const exact = new Map<string, string>();
  const patterns = new PatternIndex();
  Object.entries(table).forEach(([from, target], order) => {
    if (stars(from) === 0) exact.set(from, target);
    else patterns.add({ order, parts: from.split('*'), target });
  });
  return (name) => exact.get(name) ?? patterns.rename(name);
}

/** Indexes patterns by prefix, or by suffix if they start with `*`, so that a name is compared with only a few. */
class PatternIndex {
  private readonly groups = new Map<string, Pattern[]>();
  private readonly headLengths = new Set<number>();
  private readonly tailLengths = new Set<number>();

  add(pattern: Pattern): void {
    const head = pattern.parts[0];
    const tail = pattern.parts.at(-1) as string;
    if (head === '') this.tailLengths.add(tail.length);
    else this.headLengths.add(head.length);
    const key = head === '' ? `*${tail}` : `${head}*`;
    const group = this.groups.get(key);
    if (group) group.push(pattern);
    else this.groups.set(key, [pattern]);
  }

  rename(name: string): string | undefined {
    let first = Infinity;
    let renamed: string | undefined;
    const searchGroup = (key: string): void => {
      for (const { order, parts, target } of this.groups.get(key) ?? []) {
        if (order >= first) return;
        const star = firstStar(parts, name);
        if (star === undefined) continue;
        first = order;
        renamed = target.replace('*', () => star);
      }
    };
    for (const length of this.headLengths) searchGroup(`${name.slice(0, length)}*`);
    for (const length of this.tailLengths) searchGroup(`*${name.slice(Math.max(0, name.length - length))}`);
    return renamed;
  }
}

/** Returns the longest text that the pattern's first `*` can match, or undefined if the pattern does not match. */
function firstStar(parts: readonly string[], name: string): string | undefined {
  const head = parts[0];
  const tail = parts.at(-1) as string;
  let end = name.length - tail.length;
  if (end < head.length || !name.startsWith(head) || !name.endsWith(tail)) return undefined;
  // Match from the end, so that the other wildcards consume as little as possible.
  for (const part of parts.slice(1, -1).reverse()) {
    const last = end - part.length;
    end = last < head.length ? -1 : name.lastIndexOf(part, last);
    if (end < head.length) return undefined;
  }
  return name.slice(head.length, end);
}
