import { parseAliases } from '@secagg/gateway-formats/aliases';
import { idsOfPlain, scoredRequest } from '@secagg/gateway-formats/rows';
import { statisticsOf } from '@secagg/priors';
import { openRoutingTables, type RoutingTables } from '../../../../test/support/routing-tables';
import { claim } from '../../../../test/support/stored-observations';
import { useTestFolder } from '../../../../test/support/test-directory';

const directory = useTestFolder();
let store: RoutingTables;
const open = () =>
  (store = openRoutingTables({ dataDir: directory(), hash: (text) => `hash of ${text}`, requestsPerRequester: 2 }));
beforeEach(open);
afterEach(() => store.close());

const add = (model: string, count: number, requester?: string) =>
  store.observations.add(
    Array.from({ length: count }, (_, i) =>
      store.observations.buildRow({
        model,
        task: 't',
        success: true,
        latency_s: i,
        ...(requester === undefined ? {} : { requester }),
      }),
    ),
    1000,
  );
const rename = (models: Record<string, string>): number => {
  const renaming = store.renaming(parseAliases({ models }));
  for (let steps = 1; ; steps++) if (renaming.step()) return steps;
};
const waiting = () => Object.fromEntries(store.observations.waitingByKey(10));
const read = (...keys: string[]) =>
  [...store.observations.read([...store.observations.waiting.ready(keys)].map(({ id }) => id))].map(
    ({ model, latency_s }) => [model, latency_s],
  );

it('renames waiting observations incrementally and leaves claimed ones unchanged', () => {
  const first = add('vendor/m', 2500);
  claim(store, 'c/1', ['vendor/m:t'], first);
  add('m', 1);
  add('other', 1);
  expect(rename({ 'vendor/*': '*' })).toBeGreaterThan(1);
  expect(waiting()).toEqual({ 'm:t': 2500, 'other:t': 1 });
  expect(store.observations.counts()).toEqual({ waiting: 2501, taken: 1 });
  expect(read('m:t').slice(0, 3)).toEqual([
    ['m', 0],
    ['m', 1],
    ['m', 2],
  ]);
});

it('renames many pairs in as few steps as one pair', () => {
  add('single/m', 50);
  for (let i = 0; i < 50; i++) add(`vendor/m${i}`, 1);
  expect(rename({ 'vendor/*': 'n' })).toBe(rename({ 'single/*': '*' }));
  expect(waiting()).toEqual({ 'm:t': 50, 'n:t': 50 });
});

it('does not chain renames of served models', () => {
  const row = store.observations.buildRow({ model: 'label', task: 't', success: true, latency_s: 1 });
  const rows = ['b:t', 'a/b:t', 'other:t', 'a/b:t'].map((servedKey) => ({ ...row, servedKey }));
  store.observations.add(rows, 1000);
  rename({ 'a/*': '*', b: 'c' });
  expect(store.observations.waiting.listDraws().map(({ key }) => key)).toEqual(['c:t', 'b:t', 'other:t', 'b:t']);
});

it('applies the same rules only once, even across a restart', () => {
  add('a', 2500);
  const renaming = store.renaming(parseAliases({ models: { a: 'b' } }));
  expect(renaming.step()).toBe(false);
  store.close();
  open();
  expect(waiting()).toEqual({ 'a:t': 500, 'b:t': 2000 });
  rename({ a: 'b' });
  expect(waiting()).toEqual({ 'b:t': 2500 });
  add('a', 1);
  expect(rename({ a: 'b' })).toBe(1);
  expect(waiting()).toEqual({ 'a:t': 1, 'b:t': 2500 });
});

it.each([
  [2, 1],
  [1, 2],
  [2500, 2200],
])('does not chain renames across a restart (%i and %i rows)', (prefixed, plain) => {
  const rules = parseAliases({ models: { 'gpt-4o-*': 'gpt-4o', 'openai/*': '*' } });
  add('openai/gpt-4o-mini', prefixed);
  add('gpt-4o-mini', plain);
  store.own.addByCaller('openai/gpt-4o-mini:t', new Map([['', statisticsOf({ success: true, latency_s: 1 })]]), 1000);
  const first = store.renaming(rules);
  first.step();
  // A new observation arrives in the meantime, already renamed.
  add('gpt-4o-mini', 1);
  store.close();
  open();
  const again = store.renaming(rules);
  while (!again.step());
  expect(waiting()).toEqual({ 'gpt-4o-mini:t': prefixed + 1, 'gpt-4o:t': plain });
  expect(store.own.keys()).toEqual(['gpt-4o-mini:t']);
});

it('skips a rename that would produce an invalid key', () => {
  add('a', 1);
  store.renaming({ models: {}, tasks: { t: 'x:y' } }).step();
  expect(waiting()).toEqual({ 'a:t': 1 });
});

it('retains requesters and request ids', () => {
  add('a', 3, 'somebody');
  add('b', 1, 'somebody');
  const ids = idsOfPlain('x');
  const reports = store.requests.reports([ids]);
  reports.put(ids, 1);
  reports.write(1000);
  rename({ a: 'b' });
  expect(store.observations.waiting.ready(['b:t']).map(({ requester }) => requester)).toEqual(
    Array(4).fill('hash of somebody'),
  );
  expect(waiting()).toEqual({ 'b:t': 4 });
  expect(store.requests.reports([ids]).linkIfDuplicate(ids)).toBe(true);
  expect(store.requests.score(scoredRequest({ response: 'x' }), 0.5, 1000)).toBe('accepted');
});

it("renames the node's own statistics only once for the same rules", () => {
  const one = statisticsOf({ success: true, latency_s: 1 });
  for (const key of ['openai/gpt-4o-mini:t', 'gpt-4o-mini:t']) store.own.addByCaller(key, new Map([['', one]]), 1000);
  const rules = { 'gpt-4o-*': 'gpt-4o', 'openai/*': '*' };
  rename(rules);
  expect(store.own.keys().sort()).toEqual(['gpt-4o-mini:t', 'gpt-4o:t']);
  rename(rules);
  expect(store.own.keys().sort()).toEqual(['gpt-4o-mini:t', 'gpt-4o:t']);
  expect(store.own.readBuckets('gpt-4o:t')[0].statistics.count).toBe(1);
});
