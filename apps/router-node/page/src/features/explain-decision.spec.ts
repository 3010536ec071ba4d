import { explainDecision } from './explain-decision';

it('groups the higher scores by the rule that excluded them', () => {
  const passed_over = [...'abcde'].map((model) => ({ model, rule: model === 'b' ? 'health' : 'ceiling' }));
  expect(
    explainDecision({ reason: 'ranked', switched_from: 'a', explanation: { rule: 'ceiling', passed_over } }),
  ).toEqual([
    'chosen by the spending ceiling',
    'the conversation had to leave a',
    'a, c, d and 1 more scored higher (too costly for the ceiling)',
    'b scored higher (unhealthy)',
  ]);
});
