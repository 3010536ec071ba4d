import { type Actor, type Condition } from '@secagg/conditions/condition';
import { formatAction, renderCondition } from '@secagg/conditions/render';
import { deferredForCommittee, lowTraffic } from './schedule-conditions';

const FACTS = { cluster: 'eu', cause: 'of a cause', canStart: false };
const CHECK = 'check that the committee members are running';
const START = 'start it now (secagg round start --cluster eu)';

const advise = (condition: Condition, ...actors: Actor[]): string =>
  formatAction(renderCondition(condition, { actors, quote: String }));

describe('when a round is deferred', () => {
  it('does not make a member ask the operator to wait', () => {
    expect(advise(deferredForCommittee(FACTS))).toBe(`ask the fleet's operator to ${CHECK}; then wait for the round`);
    expect(advise(lowTraffic(FACTS))).toMatch(/^wait for it/);
  });

  it('leaves an early start to the operator', () => {
    const condition = deferredForCommittee({ ...FACTS, canStart: true });
    expect(advise(condition, 'operator')).toBe(`${CHECK}; then wait for the round; or ${START}`);
    expect(advise(condition)).toContain(`; then wait for the round; or ask the fleet's operator to ${START}`);
  });
});
