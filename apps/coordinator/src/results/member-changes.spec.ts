import { readMemberChanges } from './member-changes';

const ROUNDS = Array.from({ length: 20 }, (_, i) => i + 1);

/** The last router is not among the participants of the second half of the rounds. */
function readChanges(extra: object): ReturnType<typeof readMemberChanges> {
  const signal = (key: string): Promise<string> => {
    const round = Number(key.split('/')[1]);
    const timestamp = new Date(Date.UTC(2026, 0, round)).toISOString();
    const result = round <= 10 ? { participants: ['a', 'b', 'c'] } : { participants: ['a', 'b'], ...extra };
    return Promise.resolve(JSON.stringify({ signal: { timestamp }, ...result }));
  };
  return readMemberChanges({ signal }, 'cluster', ROUNDS, new AbortController().signal);
}

it('reports a router that stops contributing', async () => {
  expect(await readChanges({})).toHaveLength(1);
});

it("counts the routers of a stored round's discarded group as contributing", async () => {
  expect(await readChanges({ robust: { discarded_groups: [{ routers: ['c'] }] } })).toEqual([]);
});
