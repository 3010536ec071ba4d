/** Checks the table in docs/reference/outcomes.md with real gateways and SDKs, which report to a real node. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isSourceInstalled, sendCalls, type Source } from '@secagg/testbed/sources/send-calls';
import { OUTCOME_CALLS } from './support/outcome-calls';
import { useTestNode } from './support/running-node';
import { readWaitingOutcomes } from './support/waiting-outcomes';

const COLUMNS: Record<Source, string> = {
  'litellm-hook': 'LiteLLM hook',
  'litellm-log': 'LiteLLM log',
  'python-openai': 'Python OpenAI',
  'python-anthropic': 'Python Anthropic',
  'anthropic-sdk': 'Anthropic SDK',
  'ai-6': '`ai` 6',
  'ai-7': '`ai` 7',
};
const NOT_APPLICABLE = '–';

const page = readFileSync(join(__dirname, '../../../docs/reference/outcomes.md'), 'utf8');
const [table] = page.slice(page.indexOf('| Call | Definition |')).split('\n\n');
const [header, , ...rows] = table.split('\n').map((line) => line.slice(2, -2).split(' | '));
const removeBold = (cell: string): string => cell.replaceAll('*', '');
const node = useTestNode();

it('lists every call and source', () => {
  expect(rows.map(([name]) => name)).toEqual(Object.keys(OUTCOME_CALLS));
  expect(header.slice(2)).toEqual(Object.values(COLUMNS));
});

it('marks exactly the cells that differ from the definition', () => {
  for (const [, definition, ...cells] of rows) {
    const mark = (text: string): string => ([definition, NOT_APPLICABLE].includes(text) ? text : `**${text}**`);
    expect(cells).toEqual(cells.map(removeBold).map(mark));
  }
});

describe.each(Object.keys(COLUMNS) as Source[])('with %s', (source) => {
  if (!isSourceInstalled(source)) process.stderr.write(`SKIPPED: ${source} is not installed (.ci/install-programs)\n`);

  (isSourceInstalled(source) ? it : it.skip)('counts each call as the table states', async () => {
    const calls = rows.flatMap((row) => {
      const [name, expected] = [row[0], removeBold(row[header.indexOf(COLUMNS[source])])];
      if (expected === NOT_APPLICABLE) return [];
      return OUTCOME_CALLS[name].map((call, i) => ({ ...call, expected, model: `${name} ${i}`.replace(/\W+/g, '-') }));
    });
    await node.start();
    await sendCalls(source, node.url, calls);
    expect((await node.call('GET', '/v1/status')).json).toHaveProperty('reports.rejected', {});
    const outcomes = await readWaitingOutcomes(node);
    expect(calls.map(({ model }) => `${model}: ${outcomes[model]?.join(', ') ?? 'skipped'}`)).toEqual(
      calls.map(({ model, expected }) => `${model}: ${expected}`),
    );
  });
});
