import { parseOutcomes } from '../../test/support/parse-outcomes';

const header = 'prompt,task,model,score,input_tokens,output_tokens,cost_usd';
const good = ['p1,a,m1,1,10,5,0.001', 'p1,a,m2,0,10,9,0.002', 'p2,b,m2,0.5,7,1,0.002', 'p2,b,m1,0,7,2,0.001'];
const paired = (...lines: string[]) => [header, ...lines].join('\n');

const observedHeader = 'timestamp,model,task,success,context_tokens,generated_tokens,latency_s,cost_usd';
const observedRows = [
  'x,m1,a,1,3,4,1.5,0.001',
  'x,m2,a,0,3,4,1.5,0.003',
  'x,m1,b,0,3,4,1.5,0.001',
  'x,m2,b,1,3,4,1.5,0.003',
];
const observed = (...lines: string[]) => [observedHeader, ...lines].join('\n');

describe('paired outcomes', () => {
  it('groups rows by prompt regardless of their order', async () => {
    const outcomes = await parseOutcomes(paired(...good));
    expect(outcomes).toMatchObject({ tasks: 2, paired: true, rows: 4 });
    expect(outcomes.workload.traffic).toEqual([
      { task: 'a', inputTokens: 10, correct: [1, 0], outputTokens: [5, 9], costUsd: [0.001, 0.002] },
      { task: 'b', inputTokens: 7, correct: [0, 0.5], outputTokens: [2, 1], costUsd: [0.001, 0.002] },
    ]);
    expect(outcomes.workload.models).toMatchObject([
      { name: 'm1', price: { input_usd_per_token: 0.002 / 24 } },
      { name: 'm2', price: { output_usd_per_token: 0.004 / 27 } },
    ]);
  });

  it('accepts reordered columns, a byte order mark and CRLF', async () => {
    const text = `\uFEFFcost_usd,model,prompt,task,score,output_tokens,input_tokens\r\n1,m1,p,t,1,1,1\r\n2,m2,p,t,0,1,1\r\n`;
    expect((await parseOutcomes(text)).workload.traffic).toMatchObject([{ correct: [1, 0], costUsd: [1, 2] }]);
  });

  it('replaces colons in tasks and clamps negative scores', async () => {
    const outcomes = await parseOutcomes(paired('p,x_Games: Board,m1,-0.03,1,1,1', 'p,x_Games: Board,m2,1,1,1,1'));
    expect(outcomes.workload.traffic).toMatchObject([{ task: 'x_Games- Board', correct: [0, 1] }]);
  });

  it('merges tasks with the coarse option', async () => {
    const rows = [
      'p,x_a,m1,1,1,1,1',
      'p,x_a,m2,0,1,1,1',
      'q,x_b,m1,0,1,1,1',
      'q,x_b,m2,0,1,1,1',
      'r,y,m1,1,1,1,1',
      'r,y,m2,1,1,1,1',
    ];
    expect((await parseOutcomes(paired(...rows))).tasks).toBe(3);
    const { traffic } = (await parseOutcomes(paired(...rows), { coarse: true })).workload;
    expect(traffic.map(({ task }) => task)).toEqual(['x', 'x', 'y']);
  });

  it.each([
    ['a non-numeric score', 'p1,a,m1,good,10,5,0.001', /line 3: .*score/],
    ['NaN', 'p1,a,m1,NaN,10,5,0.001', /line 3: .*score/],
    ['infinity', 'p1,a,m1,1,10,5,Infinity', /line 3: .*cost_usd/],
    ['an empty score', 'p1,a,m1,,10,5,0.001', /line 3: .*score/],
    ['a score above 1', 'p1,a,m1,1.01,10,5,0.001', /line 3: .*score/],
    ['a negative cost', 'p1,a,m1,1,10,5,-1', /line 3: .*cost_usd/],
    ['a missing column', 'p1,a,m1,1,10,5', /6 columns instead of 7 in line 3/],
    ['no prompt', ',a,m1,1,10,5,0.001', /line 3: .*prompt must not be empty/],
    ['no model', 'p1,a,,1,10,5,0.001', /line 3: .*key/],
    ['a duplicate prompt and model', 'p2,b,m2,1,10,5,0.001', /line 3: .*duplicate row for prompt p2 and model m2/],
    ['conflicting tasks for one prompt', 'p2,a,m1,1,10,5,0.001', /line 3: .*different task in line 2/],
  ])('rejects %s and reports the line', async (_, line, message) => {
    await expect(parseOutcomes(paired(good[2], line, ...good.slice(0, 2), good[3]))).rejects.toThrow(message);
  });

  it('rejects a prompt that one model did not answer', async () => {
    await expect(parseOutcomes(paired(...good.slice(0, 3)))).rejects.toThrow(
      'line 4: prompt p2 has no row for model m1',
    );
  });

  it.each(header.split(',').slice(1))('rejects a file without the column %s', async (name) => {
    const names = header.split(',');
    const without = (line: string) => line.split(',').filter((_, i) => i !== names.indexOf(name));
    await expect(parseOutcomes([header, ...good].map((line) => without(line).join(',')).join('\n'))).rejects.toThrow(
      name,
    );
  });
});

describe('unpaired observations', () => {
  it('combines the rows of a task into prompts', async () => {
    const outcomes = await parseOutcomes(observed(...observedRows, 'x,m1,a,0,3,4,1.5,0.001'));
    expect(outcomes).toMatchObject({ tasks: 2, paired: false, rows: 5 });
    expect(outcomes.workload.traffic).toMatchObject([
      { task: 'a', correct: [1, 0], outputTokens: [7, 7] },
      { task: 'a', correct: [0, 0] },
      { task: 'b', correct: [0, 1] },
    ]);
  });

  it.each([
    ['a non-boolean success', 'x,m1,a,2,3,4,1,0'],
    ['a missing column', 'x,m1,a,1,3,4,1'],
  ])('rejects %s and reports the line', async (_, line) => {
    await expect(parseOutcomes(observed(...observedRows, line))).rejects.toThrow(/line 6[:;] /);
  });

  it('rejects a call whose latency is NaN', async () => {
    await expect(parseOutcomes(observed(...observedRows, 'x,m1,a,1,3,4,NaN,0'))).rejects.toThrow(
      'call 5 has no latency_s',
    );
  });

  it('rejects a missing column or a missing model–task pair', async () => {
    await expect(parseOutcomes('model,task,success\nm,t,1')).rejects.toThrow('latency_s');
    await expect(parseOutcomes(observed(...observedRows.slice(0, 3)))).rejects.toThrow('no row for model m2 on task b');
  });
});

it.each([
  ['nothing', ''],
  ['white space', ' \n\n'],
])('rejects a file that contains %s', async (_, text) => {
  await expect(parseOutcomes(text)).rejects.toThrow('empty');
});

it.each([header, observedHeader])('rejects a file with only a header', async (text) => {
  await expect(parseOutcomes(`${text}\n`)).rejects.toThrow('contains no rows');
});

it('rejects a file with only one model', async () => {
  await expect(parseOutcomes(paired(good[0]))).rejects.toThrow('expected at least 2 models');
});
