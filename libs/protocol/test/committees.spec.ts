/** Tests each recommended committee size with the maximum tolerated number of offline members, and with one more. */
import { tolerance } from '@secagg/crypto/internal/replication/committee';
import { committees, presentIn, quietFleet, Scenario } from './support/scenario';

const contributors = ({ fleet }: Scenario) => fleet.routers.slice(0, 4);

describe.each(committees)('a $threshold-of-$size committee', ({ size, threshold, absent }) => {
  const start = () => {
    const scenario = new Scenario(quietFleet(size, threshold, Math.max(size, 4)));
    return scenario.contribute(contributors(scenario));
  };
  /** Takes the first members offline, because pieces are assigned to them first. */
  const split = (scenario: Scenario, offline: number) => ({
    away: scenario.fleet.members.slice(0, offline),
    here: scenario.fleet.members.slice(offline),
  });

  it('opens the exact sum when all members are online', () => {
    const scenario = start().finish();
    scenario.expectExactly(contributors(scenario));
  });

  it('reports how many members may be offline', () => expect(tolerance(size, threshold).absent).toBe(absent));

  if (absent > 0) {
    it(`opens the sum with ${absent} offline from the start`, () => {
      const scenario = start();
      scenario.finish(split(scenario, absent).here).expectExactly(contributors(scenario));
    });

    it(`opens the sum if ${absent} go offline after reporting`, () => {
      const scenario = start();
      const { away, here } = split(scenario, absent);
      scenario
        .finish([...away.map((member) => presentIn(scenario, member, 'checking')), ...here])
        .expectExactly(contributors(scenario));
    });

    it(`opens the sum if ${absent} go offline after voting`, () => {
      const scenario = start();
      const { away, here } = split(scenario, absent);
      scenario
        .finish([...away.map((member) => presentIn(scenario, member, 'checking', 'voting')), ...here])
        .expectExactly(contributors(scenario));
    });
  }

  it('ends undecided if one member too many is offline', () => {
    const scenario = start();
    const { here } = split(scenario, absent + 1);
    scenario.finish(here);
    expect(scenario.round.decision).toBeUndefined();
    expect(scenario.round.answers.size).toBe(0);
    expect(scenario.round.phase).toBe('undecided');
  });

  it('resumes once too many members that went offline after voting return', () => {
    const scenario = start();
    const { away, here } = split(scenario, absent + 1);
    scenario.finish([...away.map((member) => presentIn(scenario, member, 'checking', 'voting')), ...here]);
    expect(scenario.round.phase).toBe('answering');
    scenario.finish(away).expectExactly(contributors(scenario));
  });
});
