/** The coordinator does not request a second copy of a piece sum from honest members. */
import { answerBodyMessage } from '@secagg/schema/internal/messages/round';
import { quietFleet, Scenario } from './support/scenario';

describe.each([
  [4, 2],
  [7, 3],
])('when %i honest members with threshold %i answer one after another', (size, threshold) => {
  it('receives each piece sum exactly once', () => {
    const fleet = quietFleet(size, threshold, size);
    const received: number[] = [];
    fleet.coordinator.onEvent = (event) => {
      if (event.type === 'answer-received')
        received.push(...answerBodyMessage.decode(event.bytes).pieces.map(({ piece }) => piece));
    };
    const scenario = new Scenario(fleet).contribute().finish();
    scenario.expectExactly(fleet.routers);
    expect(received.sort((a, b) => a - b)).toEqual([...scenario.round.verified.epoch.pieces]);
  });
});
