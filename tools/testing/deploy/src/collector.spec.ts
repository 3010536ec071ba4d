/** Compares the documented pipeline of the OpenTelemetry Collector with what the node accepts and reads. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { readCodeBlock, workspace } from './files';

const { processors, service } = parse(readCodeBlock('reference/outcomes.md', 'Export before sampling', 'yaml')) as {
  processors: {
    'batch/secagg': { send_batch_size: number; send_batch_max_size: number };
    'transform/secagg': { trace_statements: string[] };
  };
  service: { pipelines: Record<string, { processors: string[] }> };
};
const [statement] = processors['transform/secagg'].trace_statements;
const [, pattern, maxSpanBytes] = /"(.+)"\)\s+where .* > (\d+)$/.exec(statement) ?? [];

it("limits a batch to the node's size limit", () => {
  const limits = readFileSync(join(workspace, 'docs/reference/configuration.md'), 'utf8');
  const maxBodyBytes = Number(/OpenTelemetry protobuf \| (\d+) MiB/.exec(limits)?.[1]) * 2 ** 20;
  const { send_batch_size: size, send_batch_max_size: maxSize } = processors['batch/secagg'];
  expect(service.pipelines['traces/secagg'].processors).toEqual(['transform/secagg', 'batch/secagg']);
  // The Collector does not start if its size exceeds its maximum.
  expect(size).toBeLessThanOrEqual(maxSize);
  expect(maxSize * Number(maxSpanBytes)).toBeLessThan(maxBodyBytes);
});

describe('in a large span', () => {
  it.each([
    'gen_ai.input.messages',
    'gen_ai.prompt.0.content',
    'llm.input_messages.0.message.content',
    'input.value',
    'ai.prompt',
    'ai.prompt.messages',
    'langfuse.observation.input',
    'gen_ai.system_instructions',
    // LiteLLM repeats the request in a child span, under the provider's names.
    'llm.openai.messages',
    'llm.openai.input',
    'llm.anthropic.system',
    'llm.vertex_ai.contents',
  ])('removes %s', (name) => expect(name).toMatch(new RegExp(pattern)));

  it.each([
    'gen_ai.prompt.name',
    'gen_ai.output.messages',
    'gen_ai.usage.input_tokens',
    'gen_ai.usage.prompt_tokens',
    'llm.token_count.prompt',
    'ai.prompt.tools',
    'gen_ai.system',
    'llm.system',
    'llm.output_messages.0.message.content',
  ])('retains %s', (name) => expect(name).not.toMatch(new RegExp(pattern)));
});
