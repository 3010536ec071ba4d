import { checkConsent } from './cluster-findings';

const FACTS = { eligible: ['a', 'b', 'c'], needed: 2, withParties: true };

describe('when members have not consented', () => {
  it.each([
    [['b'], 'due', /^1 member .*: b$/],
    [['c', 'b'], 'broken', /^2 members .*: b, c$/],
  ])('names %j with the severity %s', (awaiting, severity, detail) => {
    expect(checkConsent(awaiting, FACTS)).toMatchObject([
      { severity, detail: expect.stringMatching(detail) as string },
    ]);
  });

  it('hides the names from a reader who may not see the parties', () => {
    expect(checkConsent(['b'], { ...FACTS, withParties: false })[0].detail).toMatch(/every round$/);
  });

  it('ignores a revoked router', () => expect(checkConsent(['d'], FACTS)).toEqual([]));
});
