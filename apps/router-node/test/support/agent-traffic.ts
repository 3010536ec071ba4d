/** Generates the calls of coding agents, and bills them without the node's code. */

export interface AgentModel {
  /** USD per million tokens. Prompts above 200,000 tokens cost twice as much, and their answers 1.5 times as much. */
  readonly usd: { readonly input: number; readonly output: number; readonly read?: number; readonly write?: number };
  /** The provider bills this fraction of the list price. */
  readonly discount: number;
  readonly turns: number;
  readonly output: number;
  /** The billed tokens for each token of the gateway's estimate. */
  readonly tokenizer: number;
  /** The probability that a turn finds the previous prompt in the cache. */
  readonly hits: number;
}

/** A session with `quick` costs about 35 times its first call. `slow` is cheaper per call, but needs about 886. */
export const AGENT_MODELS: Readonly<Record<string, AgentModel>> = {
  quick: {
    usd: { input: 3, output: 15, read: 0.3, write: 3.75 },
    discount: 1,
    turns: 31,
    output: 400,
    tokenizer: 1.25,
    hits: 0.9,
  },
  cached: {
    usd: { input: 1.25, output: 10, read: 0.125 },
    discount: 0.7,
    turns: 45,
    output: 900,
    tokenizer: 1,
    hits: 0.87,
  },
  slow: { usd: { input: 2.2, output: 7.5 }, discount: 1, turns: 85, output: 250, tokenizer: 1.1, hits: 0 },
};

export function describePrice({ usd }: AgentModel) {
  const scale = (prompt: number, answer: number) => ({
    input_usd_per_token: (prompt * usd.input) / 1e6,
    output_usd_per_token: (answer * usd.output) / 1e6,
    cache_read_usd_per_token: usd.read && (prompt * usd.read) / 1e6,
    cache_write_usd_per_token: usd.write && (prompt * usd.write) / 1e6,
  });
  return { ...scale(1, 1), tiers: [{ ...scale(2, 1.5), above_input_tokens: 200_000 }] };
}

/** Returns the fields of an observation. */
export function billCall({ usd, discount }: AgentModel, input: number, read: number, output: number) {
  const write = usd.write ? input - read : 0;
  const prompt = (input - read - write) * usd.input + read * (usd.read ?? 0) + write * (usd.write ?? 0);
  const total = input > 200_000 ? 2 * prompt + 1.5 * output * usd.output : prompt + output * usd.output;
  return {
    cost_usd: (discount * total) / 1e6,
    tokens: input + output,
    output_tokens: output,
    cache_read_tokens: read,
    cache_write_tokens: write,
  };
}

export const FIRST_PROMPT = 5000;

/** The number of turns varies by a factor of four, and each turn adds its answer and a tool's result to the prompt. */
export function generateSession(model: AgentModel, random: () => number) {
  const vary = (mean: number): number => Math.round(mean * (0.4 + 1.2 * random()));
  let [estimate, previous] = [vary(FIRST_PROMPT), 0];
  return Array.from({ length: vary(model.turns) }, () => {
    const [input, output] = [Math.round(estimate * model.tokenizer), vary(model.output)];
    const turn = { estimate, bill: billCall(model, input, random() < model.hits ? previous : 0, output) };
    [estimate, previous] = [estimate + output + vary(900), input];
    return turn;
  });
}
