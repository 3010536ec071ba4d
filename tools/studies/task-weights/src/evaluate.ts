/** Measures the committed weights on labelled prompts, through `findTask` with its default tasks. */
import { findTask, SAFE_TASKS } from '@secagg/tasks';
import { type TestPrompt } from './prompt-files';

const TIMING_PASSES = 20;

/** Returns one report line for each combination of source and language, and a line with the CPU time. */
export function evaluate(prompts: readonly TestPrompt[]): string[] {
  const groups = new Map<string, { total: number; detectable: number; detected: number; correct: number }>();
  for (const { text, tasks, source, lang } of prompts) {
    const name = lang === undefined ? source : `${source} (${lang})`;
    const counts = groups.get(name) ?? { total: 0, detectable: 0, detected: 0, correct: 0 };
    groups.set(name, counts);
    const task = findTask(text);
    counts.total += 1;
    if (SAFE_TASKS.some((defaultTask) => tasks.includes(defaultTask))) counts.detectable += 1;
    if (task !== undefined) counts.detected += 1;
    if (task !== undefined && tasks.includes(task)) counts.correct += 1;
  }
  const lines = [...groups].map(
    ([name, { total, detectable, detected, correct }]) =>
      `${name}: ${total} prompts, recall ${formatRatio(correct, detectable)}, precision ${formatRatio(correct, detected)}`,
  );
  return [...lines, `CPU time per prompt: ${measureCpuMicroseconds(prompts).toFixed(0)} µs`];
}

const formatRatio = (part: number, whole: number): string =>
  whole === 0 ? 'n/a' : `${Math.round((100 * part) / whole)}% (${part}/${whole})`;

function measureCpuMicroseconds(prompts: readonly TestPrompt[]): number {
  const start = process.cpuUsage();
  for (let pass = 0; pass < TIMING_PASSES; pass++) for (const { text } of prompts) findTask(text);
  const { user, system } = process.cpuUsage(start);
  return (user + system) / TIMING_PASSES / prompts.length;
}
