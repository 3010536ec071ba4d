/** Checks accuracy on model-written prompts that are used neither for training nor for tuning. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { findTask, type Task } from '../src';
import { SAFE_TASKS } from '../src/find-task';
import { weights } from '../src/weights.generated';

const prompts = readFileSync(join(__dirname, 'everyday-prompts.jsonl'), 'utf8')
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line) as { text: string; tasks: Task[] })
  .map((prompt) => ({ ...prompt, result: findTask(prompt.text) }));
const detected = prompts.filter(({ result }) => result !== undefined);
const correct = prompts.filter(({ result, tasks }) => result !== undefined && tasks.includes(result));

it('detects at least 70% of the prompts with a default task', () => {
  const detectable = prompts.filter(({ tasks }) => SAFE_TASKS.some((task) => tasks.includes(task)));
  expect(correct.length / detectable.length).toBeGreaterThanOrEqual(0.7);
});

it('is correct in at least 90% of its detections', () => {
  expect(correct.length / detected.length).toBeGreaterThanOrEqual(0.9);
});

it('detects the same tasks after an opening greeting', () => {
  expect(detected.map(({ text }) => findTask(['hi', text]))).toEqual(detected.map(({ result }) => result));
});

it('stores less than 1 MB of weights', () => {
  expect(JSON.stringify(weights).length).toBeLessThan(1_000_000);
});
