import { randomBytes } from 'node:crypto';
import { Changes, poll } from '@secagg/http/changes';
import { type CoordinatorEvent, emptyCoordinator } from '@secagg/protocol/internal/core/coordinator/state';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { memoryJournal, memoryLog } from '../../test/support/memory-journal';
import { pollState, wakeOnEvents } from './runtime-state';
import { type EventListener } from '../journal/journal';

const nowMs = Date.UTC(2026, 0, 1);
const { view } = new LocalFleet({ routers: 3, committee: { size: 1, threshold: 1 }, random: randomBytes, nowMs });
const signal = new AbortController().signal;

describe('wakeOnEvents', () => {
  const setUp = () => {
    const changes = new Changes();
    const listeners: EventListener[] = [];
    const state = emptyCoordinator(view);
    wakeOnEvents(changes, { state, onEvent: (listener) => listeners.push(listener) });
    const report = (event: object) => listeners.forEach((listener) => listener(event as CoordinatorEvent, false));
    return { changes, report, rounds: state.rounds as unknown as Map<string, object> };
  };

  it('wakes polls for every event except contributions', async () => {
    const { changes, report } = setUp();
    let looks = 0;
    const polling = poll(changes, 60_000, signal, () => (looks++ === 1 ? 'found' : undefined));
    report({ type: 'contribution-accepted' });
    expect(looks).toBe(1);
    report({ type: 'epoch-started' });
    expect(await polling).toBe('found');
  });

  it("wakes a round's polls on a phase change or attestation", () => {
    const { changes, report, rounds } = setUp();
    const gone = new AbortController();
    const looks = { 'a/1': 0, 'a/2': 0, a: 0 };
    for (const subject of ['a/1', 'a/2', 'a'] as const)
      void poll(changes, 60_000, gone.signal, () => void (looks[subject] += 1), subject);
    const says = (type: string, phase?: string) => {
      if (phase === undefined) rounds.delete('a/1');
      else rounds.set('a/1', { phase });
      report({ type, key: 'a/1' });
      return looks['a/1'];
    };
    expect(says('round-closed', 'checking')).toBe(2);
    for (let member = 0; member < 50; member++) expect(says('report-received', 'checking')).toBe(2);
    expect(says('round-proposed', 'voting')).toBe(3);
    expect(says('round-published', 'published')).toBe(4);
    expect(says('outcome-attested', 'published')).toBe(5);
    expect(says('round-released')).toBe(6);
    expect(looks).toEqual({ 'a/1': 6, 'a/2': 1, a: 1 });
    gone.abort();
  });
});

it('polls again if the state that it read was rolled back', async () => {
  const journal = memoryJournal(emptyCoordinator(view), memoryLog());
  const taken = [Promise.reject(new Error('taken back')), Promise.resolve()];
  taken[0].catch(() => undefined);
  journal.reading = () => () => taken[Math.min(looks - 1, 1)];
  let looks = 0;
  const found = await pollState({ journal, changes: new Changes() }, 60_000, signal, () => ++looks);
  expect(found).toBe(2);
});
