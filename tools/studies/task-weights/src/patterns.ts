/**
 * Generates short everyday prompts, which the public data sets lack, from the model-written patterns in `patterns/`.
 * Every line of `<label>.txt` is a pattern. `{a|b}` selects one alternative, and `@name` an entry from `lists.txt`.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { LABELS } from '@secagg/tasks/internal/find-task';
import { type Uniform } from '@secagg/test-support/random';
import { type LabelledPrompt } from './train';

const PROMPTS_PER_PATTERN = 80;
/** People often open a request with a greeting, which must not decide the task. */
const OPENERS =
  '{Hi,|Hello!|Hey,|Hi there.|Thanks!|Thanks. Now|OK,|Great, thanks.|Quick question:|Good morning,|Next:}';
const CLOSERS = '{Thanks!|Thank you.|please|thx|Keep it short.|Any help is appreciated.}';

export type WordLists = ReadonlyMap<string, string>;

/** Generates the same number of prompts from each pattern in `directory`. */
export function generateEverydayPrompts(directory: string, random: Uniform): LabelledPrompt[] {
  const readLines = (name: string): string[] =>
    readFileSync(join(directory, `${name}.txt`), 'utf8')
      .split(/\r?\n/)
      .filter((line) => line !== '' && !line.startsWith('#'));
  const lists = new Map(
    readLines('lists').map((line) => [line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 2)]),
  );
  return LABELS.flatMap((task) =>
    readLines(task).flatMap((pattern) =>
      Array.from({ length: PROMPTS_PER_PATTERN }, () => {
        const isRequest = task !== 'chat' && task !== 'follow_up';
        const opener = isRequest && random() < 0.12 ? OPENERS : '';
        const closer = isRequest && random() < 0.08 ? CLOSERS : '';
        const text = expandPattern(`${opener} ${pattern} ${closer}`, lists, random);
        return { text: varyPunctuation(text, random), task, source: 'patterns' };
      }),
    ),
  );
}

/** Returns one random instance of a pattern. Braces without a `|` and unknown list names are literal text. */
export function expandPattern(pattern: string, lists: WordLists, random: Uniform): string {
  const pickAlternative = (alternatives: string): string => {
    const options = expand(alternatives, false).split('|');
    return options[Math.floor(random() * options.length)];
  };
  // Longer names come first, so that `@name` is not read as `@n` followed by "ame".
  const names = [...lists.keys()].sort((a, b) => b.length - a.length);
  const reference = new RegExp(`@(${names.join('|')})`, 'g');
  const expand = (text: string, resolvesLists: boolean): string => {
    const flat = text.replace(/\{([^{}]*\|[^{}]*)\}/g, (_, alternatives: string) => pickAlternative(alternatives));
    if (!resolvesLists) return flat;
    return flat.replace(reference, (_, name: string) => expand(pickAlternative(lists.get(name) ?? ''), true));
  };
  return expand(pattern, true).replace(/ +/g, ' ').trim();
}

/** Adds or removes final punctuation, because people type requests both ways. */
function varyPunctuation(text: string, random: Uniform): string {
  if (/[.?!]$/.test(text)) return random() < 0.3 && text.length > 1 ? text.slice(0, -1) : text;
  if (random() < 0.45) return text;
  return /^(?:can|could|would|what|how|why)\b/i.test(text) ? `${text}?` : `${text}.`;
}
