import { type AbortReason, type VoteBody } from '@secagg/schema';
import { voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { pino } from 'pino';
import { type RouterStore } from '../store/router/router-store';
import { checkOneDecision } from './settle';

const about = {
  v: 1,
  fleet: 'local' as never,
  cluster: 'c'.repeat(16) as never,
  round: 1 as never,
  epoch_hash: new Uint8Array(32),
  config_hash: new Uint8Array(32),
} as const;
const bytes = (body: VoteBody) => voteBodyMessage.encode(body);
const ready = (size: number) =>
  bytes({
    ...about,
    kind: 'ready',
    groups: [{ group: 0, set_root: new Uint8Array(32), size }],
    reports_hash: new Uint8Array(32),
  });
const abort = (reason: AbortReason) => bytes({ ...about, kind: 'abort', reason });

function routerWith(held: Uint8Array) {
  const logged: string[] = [];
  const log = pino({ level: 'error' }, { write: (line: string) => void logged.push(line) });
  const decisionBody = (key: string) => (key === 'c/1' ? held : undefined);
  return { log, store: { decided: { decisionBody } } as unknown as RouterStore, logged };
}

it('accepts a repeated decision but rejects a conflicting one', () => {
  const { log, store, logged } = routerWith(ready(3));
  expect(() => checkOneDecision(log, store, 'c/1', ready(3))).not.toThrow();
  expect(() => checkOneDecision(log, store, 'c/2', ready(4))).not.toThrow();
  expect(logged).toEqual([]);
  for (const other of [ready(4), abort('policy')])
    expect(() => checkOneDecision(log, store, 'c/1', other)).toThrow(expect.objectContaining({ code: 'duplicate' }));
  expect(logged).toHaveLength(2);
});

it('treats aborts with different reasons as the same decision', () => {
  const { log, store, logged } = routerWith(abort('no_valid_proposal'));
  expect(() => checkOneDecision(log, store, 'c/1', abort('coordinator_restored'))).not.toThrow();
  expect(logged).toEqual([]);
  expect(() => checkOneDecision(log, store, 'c/1', ready(3))).toThrow(expect.objectContaining({ code: 'duplicate' }));
});
