/** Tests that a download which keeps failing does not block the downloads of other rounds. */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { SecaggError } from '@secagg/schema';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { SlowMember } from '../support/slow-member';

const FAILURE_MS = 20_000;

let member: SlowMember;
beforeEach(async () => {
  member = await SlowMember.start();
});
afterEach(() => member.stop());

describe.each(['presence', 'transcript'] as const)("when an earlier round's %s keeps failing slowly", (name) => {
  it.each(['unavailable', 'malformed'] as const)('attests the next round despite the error %s', async (code) => {
    const { config } = member.startRound();
    member.link = (request, signal) =>
      request.name === name && request.round === config.round
        ? pause(FAILURE_MS, signal).then(() => Promise.reject(new SecaggError(code, 'the response was cut off')))
        : undefined;
    await member.until(() => member.list(name).length > 0);
    const { round } = member.startRound();
    await member.until(() => round.outcomes.size > 0, 3 * MINUTE_MS);
    expect(member.list(name).filter(({ state }) => state === 'finished')).toHaveLength(1);
  });
});
