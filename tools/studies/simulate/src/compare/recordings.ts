/** Reads the verdicts that real judges gave in both orders. tools/studies/recommendations.md describes the format. */
import { readFileSync } from 'node:fs';
import { combineVerdicts, type Preference } from '@secagg/comparison/judge';
import { type Outcome } from '@secagg/comparison/tally';
import { decodeTextFile, parseStrictJson } from '@secagg/host/settings/text-file';
import { type Judge } from '@secagg/sandbox/compare/simulated-judge';
import { type Uniform } from '@secagg/test-support/random';
import * as z from 'zod';

const PREFERENCES: Record<string, Preference> = { b: 'baseline', c: 'challenger', t: 'tie' };
/** People were divided if their mean vote, from -1 to 1, is closer to 0 than this. */
const MAX_DIVIDED_VOTE = 0.5;

const recordingSchema = z.object({
  judge: z.string(),
  verdicts: z
    .string()
    .transform((text) => text.trim().split(/\s+/))
    .pipe(z.array(z.string().regex(/^[bct]{2}$/))),
  human: z.array(z.number().nullable()).optional(),
});

/** One judge's verdicts on one pair of models. */
export type Recording = z.output<typeof recordingSchema>;

export const readRecordings = (path: string): Recording[] =>
  decodeTextFile(readFileSync(path))
    .split('\n')
    .flatMap((line, i) => {
      if (line.trim() === '') return [];
      const { data, error } = recordingSchema.safeParse(parseStrictJson(line, i + 1));
      if (error) throw new Error(`invalid recording in line ${i + 1} of ${path}: ${z.prettifyError(error)}`);
      return [data];
    });

/** Combines a prompt's two verdicts, in random order. */
export function replayVerdicts([a, b]: string, random: Uniform): Outcome {
  const [first, second] = random() < 0.5 ? [a, b] : [b, a];
  return combineVerdicts(PREFERENCES[first], PREFERENCES[second]);
}

export const drawOutcome = (verdicts: readonly string[], random: Uniform): Outcome =>
  replayVerdicts(verdicts[Math.floor(random() * verdicts.length)], random);

export const swapModels = (verdicts: string): string =>
  verdicts.replace(/[bc]/g, (letter) => (letter === 'b' ? 'c' : 'b'));

/**
 * Transfers a judge's verdicts to other answers. If only one answer is correct, it draws from the prompts on which
 * people were unanimous. Otherwise, it draws from those on which they were divided, and favours neither model.
 * @throws Error if the recordings lack either kind of prompt
 */
export function createRecordedJudge(recordings: readonly Recording[], name: string): Judge {
  const better: string[] = [];
  const equal: string[] = [];
  for (const { verdicts, human } of recordings.filter(({ judge }) => judge === name)) {
    for (const [i, pair] of verdicts.entries()) {
      const vote = human?.[i] ?? NaN;
      if (Math.abs(vote) === 1) better.push(vote > 0 ? pair : swapModels(pair));
      else if (Math.abs(vote) < MAX_DIVIDED_VOTE) equal.push(pair, swapModels(pair));
    }
  }
  if (better.length === 0 || equal.length === 0)
    throw new Error(`the verdicts of ${name} lack unanimous or divided human votes; name another judge with --judge`);
  const worse = better.map(swapModels);
  return (isBaselineCorrect, isChallengerCorrect, random) =>
    drawOutcome(isBaselineCorrect === isChallengerCorrect ? equal : isChallengerCorrect ? better : worse, random);
}
