/** Measures the committed weights on labelled prompts, through `findTask` with its default tasks. */
import { groupBy } from '@secagg/priors/internal/helpers';
import { findTask } from '@secagg/tasks';
import { SAFE_TASKS } from '@secagg/tasks/internal/find-task';
import { type TestPrompt } from './prompt-files';

const TIMING_PASSES = 20;

/** Returns one report line for each combination of source and language, and a line with the CPU time. */
export function evaluate(prompts: readonly TestPrompt[]): string[] {
  const groups = groupBy(prompts, ({ source, lang }) => (lang === undefined ? source : `${source} (${lang})`));
  const lines = [...groups].map(([name, group]) => {
    const found = group.map(({ text }) => findTask(text));
    const detectable = group.filter(({ tasks }) => SAFE_TASKS.some((task) => tasks.includes(task))).length;
    const correct = group.filter(({ tasks }, i) => tasks.some((task) => task === found[i])).length;
    const recall = formatRatio(correct, detectable);
    const precision = formatRatio(correct, found.filter(Boolean).length);
    return `${name}: ${group.length} prompts, recall ${recall}, precision ${precision}`;
  });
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
