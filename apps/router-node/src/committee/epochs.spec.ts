import { randomBytes } from 'node:crypto';
import { type MemberEvent } from '@secagg/protocol/internal/core/member/state';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { EpochManager } from './epochs';
import { type Member } from './member';

const nowMs = 1_800_000_000_000;
const GRACE_MS = 1000;
const random = (length: number) => new Uint8Array(randomBytes(length));

it("retains a replaced epoch's secrets until the grace period expires", () => {
  const fleet = new LocalFleet({ routers: 4, committee: { size: 3, threshold: 2 }, random, nowMs });
  fleet.startEpoch(nowMs);
  fleet.startEpoch(nowMs);
  const [local] = fleet.members;
  const removed: number[] = [];
  let clockMs = nowMs;
  const member = {
    config: { epochGraceMs: GRACE_MS },
    now: () => clockMs,
    store: {
      journal: {
        state: local.state,
        append: (events: MemberEvent[], besides?: () => void) => {
          local.commit({ events, reply: undefined });
          besides?.();
        },
      },
      secrets: { remove: (epoch: number) => removed.push(epoch) },
      purge: () => undefined,
    },
  } as unknown as Member;
  const manager = new EpochManager(member);
  const [old, current] = [...local.state.seats.keys()];
  local.commit({ events: [{ type: 'epoch-seen', epoch: current }], reply: undefined });
  const deadlines = new Map([[old, nowMs + 10 * GRACE_MS]]);
  const erasedAt = (ms: number) => {
    clockMs = nowMs + ms;
    return manager.eraseDue(deadlines);
  };
  expect([0, 2 * GRACE_MS, 11 * GRACE_MS].map(erasedAt)).toEqual([[], [], []]);
  expect(erasedAt(11 * GRACE_MS + 1)).toEqual([old]);
  expect(removed).toEqual([old]);
});

it('reports a rejected certificate once, although idle polls repeat it', () => {
  const [own, other] = [0, 1].map(
    () => new LocalFleet({ routers: 4, committee: { size: 3, threshold: 2 }, random, nowMs }),
  );
  const metrics = { messageRefused: jest.fn() };
  const log = { warn: jest.fn() };
  const store = { journal: { state: own.members[0].state } };
  const manager = new EpochManager({ now: () => nowMs, store, metrics, log } as unknown as Member);
  for (const reports of [1, 2]) {
    other.startEpoch(nowMs);
    const { certificate } = other.coordinator.state.epoch!;
    for (let poll = 0; poll < 3; poll++) manager.observeCertificate(certificate);
    expect(metrics.messageRefused).toHaveBeenCalledTimes(reports);
    expect(log.warn).toHaveBeenCalledTimes(reports);
  }
});
