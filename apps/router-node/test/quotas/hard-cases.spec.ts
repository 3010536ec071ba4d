/** Compares neighbouring histories that are too large or too rare for the search to draw. */
import { type Link } from '@secagg/gateway-formats/request-ids';
import { idsOfPlain } from '@secagg/gateway-formats/rows';
import { useTestFolder } from '../support/test-directory';
import {
  compareRounds,
  type History,
  isOneExchange,
  type Report,
  ReplayedStore,
  type StoreEvent,
} from './replayed-store';
import { BASE_TOKENS, observe, publish, score, send, withdraw } from './reports';

/** The tag of the request that the neighbour lacks. */
const EXTRA = 9999;
/** With two pairs, this gives each 80 places and a quota of 64. The 91st report triggers a trim. */
const SETTINGS = { maxObservations: 360, scoresPerPair: 100 };
const MODELS = ['a', 'b'];

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, i) => from + i);
const directory = useTestFolder();
let store: ReplayedStore;
beforeEach(() => {
  store = new ReplayedStore(directory());
});
afterEach(() => store.close());

const createHistory = (events: readonly StoreEvent[], settings: Partial<History['settings']> = {}): History => ({
  models: MODELS,
  requestsPerPair: 100,
  settings: { ...SETTINGS, ...settings },
  events: [...events, ...publish()],
});

function compare(history: History, hasSharedStore = false) {
  const [complete, neighbour] = [undefined, EXTRA].map((absent) => store.replay(history, absent, { hasSharedStore }));
  return compareRounds(complete, neighbour);
}

const listCounted = (history: History): number[] =>
  store
    .replay(history)
    .flatMap(({ rows }) => rows.map((tokens) => tokens - BASE_TOKENS))
    .sort((a, b) => a - b);

/** Returns the number of the last round's scores, in all pairs. */
function countScores(history: History): number {
  const { vector, config } = store.replay(history).at(-1)!;
  const { fields } = config.layout;
  const read = (units: number, i: number): number =>
    fields[i % fields.length].name === 'quality_samples' ? units / fields[i % fields.length].scale : 0;
  return vector.reduce((sum, units, i) => sum + read(units, i), 0);
}

/** Each request's draw is its tag. */
const fill = (from: number, to: number, model = 'a'): StoreEvent =>
  send(...range(from, to).map((tag) => observe(tag, model, tag)));

describe('when the extra request triggers a trim', () => {
  const trimmed = [fill(0, 40), fill(40, 90), send(observe(EXTRA, 'a', 500))];

  it.each<[string, StoreEvent[]]>([
    ['the oldest rows expire', [{ kind: 'expire', beforeMs: 1 }]],
    ['they expire during a round that aborts', [{ kind: 'claim' }, { kind: 'expire', beforeMs: 1 }]],
    ['many rows are withdrawn', [send(...range(0, 40).map(withdraw))]],
    ['the owner raises maxObservations', [{ kind: 'restart', maxObservations: 1000 }]],
    ['the policy removes a pair', [{ kind: 'policy', models: ['a'] }]],
  ])('has no effect if %s', (_, events) => {
    expect(compare(createHistory([...trimmed, ...events]))).toEqual({ pairs: 0, rows: 0, factor: 0 });
  });

  it('admits higher draws again after rows have expired', () => {
    expect(listCounted(createHistory([...trimmed, { kind: 'expire', beforeMs: 1 }, fill(200, 210)]))).toEqual([
      ...range(40, 80),
      ...range(200, 210),
    ]);
  });
});

describe('when the extra request triggers the eviction of a shared store', () => {
  const full = [fill(0, 100), fill(100, 360), send(observe(EXTRA, 'a', 500))];

  it.each<[string, StoreEvent[]]>([
    ['wait', []],
    ['belong to a round that aborts', [{ kind: 'claim' }]],
  ])('has no effect if the expiring rows %s', (_, before) => {
    const events = [...full, ...before, { kind: 'expire', beforeMs: 1 } as const];
    const history = { ...createHistory(events, { maxRequestsPerRound: 240 }), requestsPerPair: 1000 };
    expect(compare(history, true)).toEqual({ pairs: 0, rows: 0, factor: 0 });
  });
});

const link = (partner: string, isPreferred = false): Link => ({
  name: `link:${partner}`,
  rivals: [],
  partners: [idsOfPlain(partner).own],
  isPreferred,
});

function reportLinks(tag: number, id: string, links: readonly Link[]): Report {
  const { row } = observe(tag, 'a');
  return { tag, row: { ...row, ids: { ...idsOfPlain(id), links } } as typeof row };
}

// No round counts the extra request. After its trim, the store rejects the high draws that the neighbour still stores.
describe('when the extra request only triggers a trim', () => {
  const trimmed = [fill(0, 90), send(observe(EXTRA, 'a', 500))];
  const spare = range(200, 210);

  /** Merges each spare request into a waiting request of the other pair. */
  const mergeSpare = (prefix: string): StoreEvent =>
    send(
      ...spare.map((tag) =>
        reportLinks(tag, `middle-${tag}`, [link(`${prefix}-${tag}`), link(`request-${tag + 800}`, true)]),
      ),
    );

  it.each(['with', 'without'])('forgets no further ids if later reports arrive %s ids', (kind) => {
    const createReport = (tag: number): Report => {
      const report = observe(tag, 'a', tag);
      return kind === 'with' ? report : { ...report, row: { ...report.row, ids: undefined } as Report['row'] };
    };
    // The redelivered reports are about 150 or 250 positions old, so none arrives near the limit.
    const redelivered = range(1000, 1020).map((tag) => observe(tag, 'b', tag, { tokens: BASE_TOKENS + tag + 5000 }));
    const events = [
      fill(1000, 1020, 'b'),
      fill(2000, 2050, 'unlisted'),
      ...trimmed,
      send(...range(200, 300).map(createReport)),
      send(...redelivered),
    ];
    expect(compare(createHistory(events, { maxRememberedRequests: 200 }))).toEqual({ pairs: 0, rows: 0, factor: 0 });
  });

  it('does not decide whether a claimed duplicate excludes its call', () => {
    const events = [
      ...trimmed,
      fill(200, 210),
      ...publish(),
      send(...spare.map(withdraw)),
      fill(1000, 1010, 'b'),
      mergeSpare('request'),
    ];
    expect(compare(createHistory(events))).toEqual({ pairs: 0, rows: 0, factor: 0 });
  });

  it('does not decide whether a duplicate beyond requestWindowHours passes on its score', () => {
    const expiring = [...trimmed, fill(200, 210), send(...spare.map((tag) => score(tag, 1)))];
    const events: StoreEvent[] = [
      ...expiring,
      send(...spare.map((tag) => reportLinks(tag, `second-${tag}`, [link(`request-${tag}`)]))),
      fill(1000, 1010, 'b'),
      { kind: 'expire', beforeMs: expiring.length, onlyIds: true },
      mergeSpare('second'),
    ];
    expect(compare(createHistory(events))).toEqual({ pairs: 0, rows: 0, factor: 0 });
  });
});

describe.each([false, true])('when a later report merges a claimed request (shared store: %s)', (hasSharedStore) => {
  const merge = (claimed: number, waiting: number): Report =>
    reportLinks(claimed, `middle-${claimed}`, [link(`request-${claimed}`), link(`request-${waiting}`, true)]);

  it('passes on no score, whether or not the row was evicted', () => {
    const size = hasSharedStore ? 360 : 90;
    const spare = range(size - 5, size);
    const events = [
      fill(0, size),
      send(...spare.map((tag) => score(tag, 1))),
      // The unlisted names and the other pair have no rows, so this trim also triggers an eviction.
      send(observe(EXTRA, 'a', 500)),
      ...(hasSharedStore ? [] : [{ kind: 'restart', aliases: {} } as const]),
      ...publish(),
      // A merge removes an ordinary row of such a call, but not a trial row.
      send(...range(1000, 1005).map((tag) => observe(tag, 'a', tag - 2 ** 32))),
      send(...spare.map((tag, i) => merge(tag, 1000 + i))),
    ];
    const history = createHistory(events, { maxRequestsPerRound: 240 });
    expect(compare(history, hasSharedStore).factor).toBe(0);
    expect(countScores(history)).toBe(0);
  });
});

describe('when names start to match a pair', () => {
  // The extra request displaces the unlisted request 79, and the two would move to different pairs.
  const unlisted = [send(observe(EXTRA, 'x', -1)), fill(0, 79, 'z'), fill(79, 80, 'y'), fill(100, 105)];

  it.each<[string, StoreEvent]>([
    ['an alias', { kind: 'restart', aliases: { x: 'a', y: 'b' } }],
    ['a new model', { kind: 'policy', models: ['a', 'x', 'y'] }],
  ])('does not apply %s to waiting rows', (_, change) => {
    expect(listCounted(createHistory([...unlisted, change]))).toEqual(range(100, 105));
  });

  it('does not apply a new model to the rows that an abort returns', () => {
    const events: StoreEvent[] = [
      fill(0, 5, 'b-2024-08-06'),
      { kind: 'claim' },
      { kind: 'policy', models: ['b', 'b-2024-08-06'] },
    ];
    expect(listCounted(createHistory(events))).toEqual([]);
  });

  it('retains the place and the score of a row that an alias only respells', () => {
    const events: StoreEvent[] = [
      fill(0, 9, 'openai/a'),
      { kind: 'restart', aliases: { 'openai/a': 'a' } },
      send(score(0, 1)),
    ];
    const history = createHistory(events, { maxRememberedRequests: 2 });
    expect([listCounted(history), countScores(history)]).toEqual([range(0, 9), 1]);
  });
});

describe('when a score follows more than maxRememberedRequests reports', () => {
  const remembering = (...events: StoreEvent[]): History => createHistory(events, { maxRememberedRequests: 5 });

  it.each<[string, StoreEvent[]]>([
    ['immediately', []],
    ['after a restart', [{ kind: 'restart' }]],
    ['after retention has run', [{ kind: 'expire', beforeMs: 0 }]],
    [
      'after an aborted round',
      [{ kind: 'claim' }, { kind: 'expire', beforeMs: 0 }, { kind: 'settle', outcome: 'unused' }],
    ],
  ])('finds its row %s', (_, events) => {
    expect(
      countScores(remembering(fill(0, 3), fill(100, 200, 'b'), fill(200, 201), ...events, send(score(1, 1)))),
    ).toBe(1);
  });

  it('belongs to a later report with the same id, even if that was never stored', () => {
    const reused = { ...observe(1, 'b', 900), tag: 5000 };
    const events = [fill(0, 3), fill(100, 200, 'b'), send(reused), fill(200, 210), send(score(1, 1))];
    expect(countScores(remembering(...events))).toBe(0);
  });

  it('no longer recognises a duplicate, which an eviction could otherwise decide', () => {
    expect(listCounted(remembering(fill(0, 1), fill(1, 10), fill(0, 1)))).toEqual([0, ...range(0, 10)]);
  });
});

describe('with requestsPerRequester', () => {
  it("counts the requester's lowest draws across all pairs, before the pair's limit", () => {
    const heavy = range(0, 20).map((tag) => observe(tag, MODELS[tag % 2], tag, { requester: 'heavy' }));
    const history = createHistory([send(...heavy), fill(50, 60)], { requestsPerRequester: 3 });
    expect(listCounted({ ...history, requestsPerPair: 4 })).toEqual([0, 1, 2, 50, 51]);
  });
});

describe('when withdrawn rows leave their places vacant', () => {
  const withVacancies = (count: number): History =>
    createHistory([fill(0, 200), send(...range(0, count).map(withdraw))]);

  it('selects the same rows as an unlimited store within the margin', () => {
    expect(listCounted(withVacancies(16))).toEqual(range(16, 80));
    expect(store.replay(withVacancies(16))[0].warnings).not.toContain('quota_depleted');
  });

  it('has a note beyond the margin', () => {
    expect(store.replay(withVacancies(17))[0].warnings).toContain('quota_depleted');
  });

  it('still causes only one exchange beyond the margin', () => {
    const history = createHistory([send(observe(EXTRA, 'a', -1)), fill(0, 200), send(...range(0, 40).map(withdraw))]);
    expect(isOneExchange(compare(history))).toBe(true);
  });
});
