import { describeHealthyMember, describeInclusion } from './headline-wording';

const included = { round: 1, state: 'included' } as const;

it.each(['aborted', 'undecided', 'left_out'] as const)('claims no participation in a round that is %s', (state) => {
  const failed = { round: 2, state };
  expect(describeHealthyMember([{ round: 3, state: 'sent' }, failed, included])).toContain('ready, but round 2');
  expect(describeInclusion([failed, included], 3)).toBe('This node was last included in round 1.');
  expect(describeInclusion([failed], undefined)).toBe('No recent result includes this node.');
});

it('claims participation only after the first result', () => {
  const sent = { round: 2, state: 'sent' } as const;
  expect(describeHealthyMember([sent])).toContain('waiting');
  expect(describeHealthyMember([sent, included])).toContain('participating');
});
