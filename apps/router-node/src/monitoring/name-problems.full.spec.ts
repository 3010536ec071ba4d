import { PairMatcher } from '@secagg/gateway-formats/pair-matcher';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { createPayload, createSpan, wrapSpans } from '../../test/support/named-calls';
import { SharingStore } from '../../test/support/sharing-store';
import { useTestFolder } from '../../test/support/test-directory';
import { ServedKeys } from '../store/observations/rows/served-keys';
import { namesStoppedMatching } from '../conditions/symptom-conditions';
import { checkNames } from './name-problems';

const PERIOD_MS = 60_000;
const layout = createSignedLayout({ pairs: { models: ['gpt-4o', 'qwen-2.5'], maxRequests: 5 } });
const directory = useTestFolder();
let store: SharingStore;

beforeEach(async () => {
  store = new SharingStore(directory(), { layout, privacy_units: ['request'], periods: { min_ms: PERIOD_MS } });
  await store.open({ cluster: 'ab'.repeat(8) as never });
  await store.service.setSignedPairs(layout.pairs);
  await store.service.setPeriodTerms({ minMs: PERIOD_MS, layout });
});
afterEach(() => store.service.close());

const report = (...models: string[]): Promise<unknown> =>
  store.report(models.map((model) => createPayload(model, model, store.nowMs)));

it.each([
  ["the member's own model", ['gpt-4o', 'acme-finetune'], 0, 'note', 'expected for your own models'],
  ['its own model just after a round', ['acme-finetune'], 900, 'note', 'expected for your own models'],
  ['no matching request', ['acme-finetune'], 0, 'due', 'no request matches'],
  ['a near match', ['gpt-4o', 'acme', 'acme', 'qwen25'], 900, 'due', "is the fleet's qwen-2.5:general"],
  [
    "a host's name",
    ['gpt-4o', 'groq/qwen-2.5-versatile'],
    0,
    'note',
    '{"models":{"groq/qwen-2.5-versatile":"qwen-2.5"}}',
  ],
  ['the tag latest', ['gpt-4o', 'qwen-2.5:latest'], 0, 'note', 'expected for your own models'],
])('rates %s', async (_, models, observations, expected, advice) => {
  await report(...models);
  const [{ severity, remedies }] = checkNames(await store.service.status(), [{ outcome: 'included', observations }]);
  expect([severity, remedies[0].text]).toEqual([expected, expect.stringContaining(advice)]);
});

it.each([
  ['qwen25', 0],
  ['successor', 1],
])('judges a misspelling if the successor is %s', async (successor, problems) => {
  await report('qwen25', 'successor');
  expect(checkNames(await store.service.status(), [], { successors: [successor] })).toHaveLength(problems);
});

it('separates the unlisted requests that a round discards', async () => {
  const startMs = store.nowMs;
  await report('gpt-4o', 'acme', 'acme');
  store.nowMs += PERIOD_MS;
  await store.runRound({ startMs, keys: ['gpt-4o:general'], minParticipantsPerGroup: 3 });
  expect(await store.service.status()).toMatchObject({ expired: 2, unlistedExpired: 2 });
});

it('separates the unlisted requests that retention deletes', async () => {
  await report('gpt-4o', 'acme', 'acme');
  await store.service.deleteExpired(store.nowMs + 8 * 86_400_000);
  expect(await store.service.status()).toMatchObject({ expired: 3, unlistedExpired: 2 });
});

describe('when several models answer under one name', () => {
  it('suggests no alias for a similar listed name', async () => {
    const spans = ['small', 'large'].map((model) =>
      createSpan({ 'gen_ai.request.model': 'qwen25', 'gen_ai.response.model': model }, store.nowMs),
    );
    await store.report(wrapSpans(spans), 'traces');
    expect(JSON.stringify(checkNames(await store.service.status(), []))).toMatch(/no request matches/);
  });

  it('suggests no alias for the model that it replaced', () => {
    const facts = {
      listed: 'gpt-4o',
      unlisted: ['auto', 'new'],
      mixedNames: ['auto'],
      requests: 200,
      unacknowledged: [],
      isDue: true,
    };
    expect(namesStoppedMatching(facts).remedies[0].text).toContain('{"models":{"new":"gpt-4o"}}');
  });
});

describe('with more names than a matcher caches by default', () => {
  const NAMES = 10_500;
  beforeEach(async () => {
    await report(...Array.from({ length: NAMES }, (_, i) => `job-${i}`));
    await store.service.status();
  });
  afterEach(() => jest.restoreAllMocks());

  it('matches only the new names for a later status', async () => {
    const matchModel = jest.spyOn(PairMatcher.prototype, 'matchModel');
    await report('another');
    await store.service.describeAccount();
    expect(await store.service.status()).toMatchObject({ unlisted: NAMES + 1 });
    expect(matchModel.mock.calls).toEqual([['another']]);
  });

  it('deletes expired requests without listing all names', async () => {
    const countWaiting = jest.spyOn(ServedKeys.prototype, 'countWaiting');
    await store.service.deleteExpired(store.nowMs + 8 * 86_400_000);
    expect(countWaiting).not.toHaveBeenCalled();
    expect(await store.service.status()).toMatchObject({ unlisted: 0, unlistedExpired: NAMES });
  });
});
