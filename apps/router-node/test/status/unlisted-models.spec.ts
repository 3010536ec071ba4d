/** Checks the note about the last week's unlisted models, against a real store. */
import { arrangeProblems } from '@secagg/conditions/layout';
import { listProblems } from '@secagg/conditions/render';
import { NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { shellQuote } from '@secagg/host/shell-quote';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { suggestAddModel } from '../../src/conditions/name-conditions';
import { checkNames } from '../../src/monitoring/name-problems';
import { findUnlistedModels } from '../../src/worker/account/unlisted-models';
import { createPayload } from '../support/named-calls';
import { SharingStore } from '../support/sharing-store';
import { useTestFolder } from '../support/test-directory';

const SETTINGS = { cluster: 'ab'.repeat(8) as never };
const layout = createSignedLayout({ measures: ['success'], pairs: { models: ['a'], maxRequests: 400, proofs: false } });

describe('after a round has deleted the unlisted requests', () => {
  const directory = useTestFolder();
  let store: SharingStore;

  async function findProblems() {
    const { unlisted } = await store.service.describeAccount();
    const conditions = checkNames(await store.service.status(), [], { unlisted });
    return listProblems(conditions, { actors: ['node_owner'], quote: shellQuote });
  }

  beforeEach(async () => {
    store = new SharingStore(directory(), { layout, privacy_units: ['request'], periods: { min_ms: DAY_MS } });
    await store.open(SETTINGS);
    await store.service.setSignedPairs(layout.pairs);
    await store.service.setPeriodTerms({ minMs: DAY_MS, layout });
    const startMs = store.nowMs;
    for (const [model, length] of Object.entries({ a: 111, 'new (beta)': 30, busiest: 40, typo: 19 }))
      await store.report(Array.from({ length }, () => createPayload(model, model, store.nowMs)));
    store.nowMs += DAY_MS;
    store.startEpoch();
    await store.runRound({ startMs, keys: ['a:general'], minParticipantsPerGroup: 3 });
  });
  afterEach(() => store.service.close());

  it('leads with the busy models for a week, across a restart', async () => {
    store.nowMs += 7 * DAY_MS - 1;
    await store.restart(SETTINGS);
    expect(arrangeProblems(await findProblems()).leading).toMatchObject([
      {
        severity: 'note',
        detail: expect.stringMatching(/^35% .*: "busiest" \(40 requests\), "new \(beta\)" \(30 requests\)$/),
        action: expect.stringContaining(
          `operator to add it (secagg cluster add-model busiest ${shellQuote('new (beta)')})`,
        ),
      },
    ]);
    store.nowMs += 1;
    expect(await findProblems()).toEqual([]);
  });

  it('drops a model that is listed, or mapped to itself', async () => {
    await store.restart(SETTINGS, { ...NO_ALIASES, models: { 'new (beta)': 'new (beta)' } });
    expect(await findProblems()).toMatchObject([{ detail: expect.stringMatching(/: "busiest" \(40 requests\)$/) }]);
    await store.service.setSignedPairs(layout.pairs && { ...layout.pairs, models: ['a', 'busiest'] });
    expect(await findProblems()).toEqual([]);
  });
});

it('reports lower bounds for a sample, and omits a tiny share', () => {
  const models = [
    ['a', 2500],
    ['new', 900],
    ['rare', 99],
  ] as const;
  const period = { untilMs: 0, models, outcomes: { published: 8000, unlisted: 2000 } };
  const names = { isListed: (model: string) => model === 'a', hasAlias: () => false };
  expect(findUnlistedModels([period], names, 0)).toEqual({ models: [['new', 900]], total: 10_000, isPartial: true });
});

it.each(['--dir=/tmp', '\u2014new', 'a,b', 'a;b', '[a]', '~/a', "a'b", '$(a)', 'a`b`', 'a ', '<b>'])(
  'omits %j from the command',
  (name) => {
    expect(suggestAddModel([name])).toEqual({});
    expect(suggestAddModel([name, '@cf/m:8b'], 'c').command?.join(' ')).toBe('cluster add-model @cf/m:8b --cluster c');
  },
);
