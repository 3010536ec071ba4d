import { defineCondition } from './condition';
import { listProblems, type Reader, renderCondition } from './render';
import { getVerdict } from './verdict';

const quote = (argument: string) => (argument.includes(' ') ? `'${argument}'` : argument);
const member: Reader = { actors: ['node_owner'], quote };
const authority: Reader = { actors: ['authority'], quote };

const notAMember = defineCondition({
  reason: 'not_a_member',
  title: 'The node is no member',
  summary: 'The policy does not name the node.',
  severity: 'broken',
  detail: ({ id }: { id: string }) => `the policy does not name ${id}`,
  remedies: ({ id }) => [{ actor: 'authority', text: 'add the node', command: ['fleet', 'policy', '--members', id] }],
  supersedes: ['skipped'],
});
const skipped = defineCondition({
  reason: 'skipped',
  title: 'A round was skipped',
  summary: 'The node skipped a round.',
  severity: (isExpected: boolean) => (isExpected ? 'note' : 'due'),
  detail: () => 'the node skipped a round',
  remedies: () => [{ actor: 'node_owner', text: 'read the log' }],
});

describe('renderCondition', () => {
  it('gives the quoted command to the party that can run it', () => {
    expect(renderCondition(notAMember({ id: 'a b' }), authority)).toMatchObject({
      detail: 'the policy does not name a b',
      action: 'add the node',
      command: "secagg fleet policy --members 'a b'",
    });
  });

  it('names the party that can apply a remedy', () => {
    expect(renderCondition(notAMember({ id: 'a' }), member)).toMatchObject({
      action: "ask the fleet's authority to add the node (secagg fleet policy --members a)",
      command: null,
    });
  });
});

describe('listProblems', () => {
  it('lists the most urgent problem first', () => {
    expect(listProblems([skipped(true), skipped(false)], member).map(({ severity }) => severity)).toEqual([
      'due',
      'note',
    ]);
  });

  it('omits a superseded condition', () => {
    const problems = listProblems([{ ...skipped(false), cluster: 'x' }, notAMember({ id: 'a' })], member);
    expect(problems.map(({ reason }) => reason)).toEqual(['not_a_member']);
  });

  it("retains another cluster's condition", () => {
    const conditions = [
      { ...skipped(false), cluster: 'x' },
      { ...notAMember({ id: 'a' }), cluster: 'y' },
    ];
    expect(listProblems(conditions, member)).toHaveLength(2);
  });
});

it.each([
  [[], 'well'],
  [['note'], 'well'],
  [['note', 'due'], 'degraded'],
  [['due', 'broken'], 'broken'],
] as const)('gives the severities %j the verdict %s', (severities, verdict) => {
  expect(getVerdict(severities.map((severity) => ({ severity })))).toBe(verdict);
});

it.each([
  ['or sign it', "or ask the fleet's authority to sign it"],
  ['alternatively, sign it', "alternatively, ask the fleet's authority to sign it"],
  ['if it is new, sign it, and wait', "if it is new, ask the fleet's authority to sign it, and wait"],
  ['then if it is new, sign it', "then if it is new, ask the fleet's authority to sign it"],
  ['order it', "ask the fleet's authority to order it"],
])('words "%s" as a request to another party', (text, action) => {
  const remedies = [{ actor: 'authority', text }] as const;
  const condition = { reason: 'unsigned', severity: 'due', detail: '', remedies, supersedes: [] } as const;
  expect(listProblems([condition], { actors: [], quote: String })).toMatchObject([{ action }]);
});
