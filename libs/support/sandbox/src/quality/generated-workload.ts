/** An invented workload for the demo and for tests. The best model differs from task to task. */
import { type Uniform } from '@secagg/test-support/random';
import { type Prompt, type Workload } from './workload';

const TASKS = ['code_generation', 'analytical_reasoning', 'writing', 'factual_lookup'];

/** Prices are in USD per million input tokens. `quality` is the chance of a correct answer for each task. */
const MODELS = [
  { name: 'tiny', price: 0.1, quality: [0.4, 0.45, 0.7, 0.62] },
  { name: 'small', price: 0.2, quality: [0.6, 0.58, 0.84, 0.7] },
  { name: 'coder', price: 0.6, quality: [0.88, 0.6, 0.62, 0.6] },
  { name: 'medium', price: 1, quality: [0.7, 0.68, 0.8, 0.86] },
  { name: 'large', price: 3, quality: [0.8, 0.76, 0.84, 0.85] },
  { name: 'reasoner', price: 4, quality: [0.84, 0.93, 0.72, 0.76] },
];
const OUTPUT_PRICE_FACTOR = 4;

export function generateWorkload(random: Uniform, prompts = 2000): Workload {
  const generatePrompt = (_: unknown, i: number): Prompt => {
    const task = i % TASKS.length;
    const inputTokens = 50 + Math.floor(400 * random());
    const length = 100 + Math.floor(200 * random());
    // All models share the draw, so a prompt that is hard for one model is hard for the others.
    const difficulty = random();
    return {
      task: TASKS[task],
      inputTokens,
      correct: MODELS.map(({ quality }) => Number(difficulty < quality[task])),
      outputTokens: MODELS.map(() => length),
      costUsd: MODELS.map(({ price }) => (price * (inputTokens + OUTPUT_PRICE_FACTOR * length)) / 1e6),
    };
  };
  return {
    models: MODELS.map(({ name, price }) => ({
      name,
      price: { input_usd_per_token: price / 1e6, output_usd_per_token: (OUTPUT_PRICE_FACTOR * price) / 1e6 },
    })),
    traffic: Array.from({ length: prompts }, generatePrompt),
    test: Array.from({ length: prompts }, generatePrompt),
  };
}
