/**
 * An attacker who holds all secrets of an old epoch and the current secrets of t-1 members can neither decrypt nor sign
 * anything in a later epoch.
 */
import { type MemberIndex, type SubsetMask } from '@secagg/schema';
import { memberViewsMessage, voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { signMessage } from '@secagg/crypto';
import { verifyVote } from '../src/core/round/decision';
import { openViews } from '../src/core/member/check-views';
import { type EpochSecrets } from '../src/core/member/state';
import { catchCode, committees, now, quietFleet, Scenario } from './support/scenario';

const HOUR_MS = 3_600_000;

it.each(committees.filter(({ size }) => size === 4 || size === 7))(
  'gains nothing from old secrets in a $threshold-of-$size committee',
  ({ size, threshold }) => {
    const fleet = quietFleet(size, threshold, size);
    const copySecrets = (epoch: number): EpochSecrets[] =>
      fleet.members.map(({ state }) => {
        const { kemSecret, voteSecret } = state.seats.get(epoch)?.secrets as EpochSecrets;
        return { kemSecret: kemSecret.slice(), voteSecret: voteSecret.slice() };
      });
    const before = new Scenario(fleet).contribute().finish();
    const old = copySecrets(before.config.epoch);
    fleet.startEpoch(now + HOUR_MS);
    const after = new Scenario(fleet, {}, now + HOUR_MS).contribute().finish();
    expect(after.config.epoch).toBeGreaterThan(before.config.epoch);
    const current = copySecrets(after.config.epoch);

    /** Returns the seeds of each contribution that these secrets can recover by trying every member's box. */
    const opened = (scenario: Scenario, secrets: readonly EpochSecrets[]): Set<SubsetMask>[] => {
      const { verified, headers } = scenario.round;
      const seeds = headers.map(() => new Set<SubsetMask>());
      for (let member = 0; member < size; member++) {
        const { views } = memberViewsMessage.decode(fleet.coordinator.views(scenario.key, member as MemberIndex));
        for (const { kemSecret } of secrets)
          openViews(verified, member as MemberIndex, kemSecret, views).seeds.forEach((found, i) => {
            for (const piece of found?.keys() ?? []) seeds[i].add(piece);
          });
      }
      return seeds;
    };
    const { pieces } = after.round.verified.epoch;
    // Positive controls: the old secrets open their own epoch, and t current members open the new one.
    for (const seeds of opened(before, old)) expect(seeds.size).toBe(pieces.length);
    for (const seeds of opened(after, current.slice(0, threshold))) expect(seeds.size).toBe(pieces.length);
    for (const seeds of opened(after, old)) expect(seeds.size).toBe(0);
    for (const seeds of opened(after, [...old, ...current.slice(0, threshold - 1)]))
      expect(pieces.filter((piece) => !seeds.has(piece))).toEqual([2 ** (threshold - 1) - 1]);

    const { verified, votes } = after.round;
    const [{ vote: cast }] = votes.values();
    const signedWith = ({ voteSecret }: EpochSecrets) => {
      const domain = { type: voteBodyMessage.type, fleet: verified.config.fleet };
      return catchCode(() => verifyVote(verified, { ...cast, signature: signMessage(voteSecret, domain, cast.body) }));
    };
    expect([signedWith(current[cast.member]), signedWith(old[cast.member])]).toEqual([undefined, 'bad_signature']);
  },
);
