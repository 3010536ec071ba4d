import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createTermsRecord, locateGuarantee, locateTermsRecord } from '@secagg/host/accepted-terms';
import { Database } from '@secagg/journal/sqlite';
import { checkOf } from '@secagg/protocol/internal/core/checks/check';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import { findReliedTerms } from '@secagg/protocol/internal/policy/weaker-terms';
import { describePairMinimum } from '@secagg/schema/internal/layout/displayed-values';
import { CLUSTER, createViews, type TermChanges } from '../../test/support/policy-views';
import { useTestFolder } from '../../test/support/test-directory';
import { routerMigrations } from '../store/router/router-migrations';
import { TermsRecordTable } from '../store/router/terms-record';
import { CONSENT_CHECK, TermsConsent } from './terms-consent';

type Settings = Partial<ConstructorParameters<typeof TermsConsent>[0]>;

const STRONG: TermChanges = {};
const WEAK: TermChanges = { routersPerPair: 1 };
const WEAKER: TermChanges = { routersPerPair: 1, threshold: 2 };

const directory = useTestFolder();
const log = { info: jest.fn(), warn: jest.fn() };
const openDatabase = (migrations = routerMigrations) => Database.open(join(directory(), 'router.db'), migrations);

let database: Database | undefined;
afterEach(() => {
  database?.close();
  database = undefined;
  log.warn.mockClear();
});

function start(latest?: FleetView, settings: Settings = {}): TermsConsent {
  const authorityKeyFile = join(directory(), 'authority.pub');
  const table = new TermsRecordTable((database ??= openDatabase()));
  return new TermsConsent({ cluster: CLUSTER, authorityKeyFile, ...settings }, table, log, latest);
}

/** Starts a new node, and gives it the policies in order. */
function follow(policies: readonly TermChanges[], settings?: Settings): { consent: TermsConsent; latest: FleetView } {
  const [consent, views] = [start(undefined, settings), createViews(...policies)];
  for (const view of views) {
    consent.observe(view);
    consent.flush();
  }
  return { consent, latest: views[views.length - 1] };
}

function declines({ consent, latest }: ReturnType<typeof follow>): boolean {
  try {
    consent.check({ view: latest, config: { round: 1 } } as VerifiedRound);
    return false;
  } catch (error) {
    if (checkOf(error) !== CONSENT_CHECK) throw error;
    return true;
  }
}

const declinesAfterStart = (latest: FleetView, settings?: Settings): boolean =>
  declines({ consent: start(latest, settings), latest });

function saveJoinedTerms(view: FleetView): void {
  const record = createTermsRecord(findReliedTerms(view, CLUSTER) ?? {}, view.policy.version, 0);
  writeFileSync(locateTermsRecord(directory()), JSON.stringify(record));
}

describe.each<[string, TermChanges[], boolean]>([
  ['its first policy', [WEAK], false],
  ['a weaker policy', [STRONG, WEAK], true],
  ['many renewals of a weaker policy', [STRONG, ...Array<TermChanges>(100).fill(WEAK)], true],
  ['a partly restored policy', [STRONG, WEAK, { routersPerPair: 2 }], true],
  ['a restored policy', [STRONG, WEAKER, STRONG], false],
  ['a stronger policy', [WEAK, STRONG], false],
  ['the withdrawal of a stronger policy', [WEAK, STRONG, WEAK], true],
  ['the withdrawal of a stronger term of a declined policy', [STRONG, { ...WEAK, threshold: 4 }, STRONG], true],
  ['other candidates', [STRONG, { candidates: ['b'] }], false],
  ['a cluster that returns with weaker terms', [STRONG, { cluster: 'other' }, WEAK], true],
  ["another cluster's weaker terms", [STRONG, { ...WEAK, cluster: 'other' }, STRONG], false],
])('after %s', (_, policies, isDeclined) => {
  it(isDeclined ? 'declines rounds and reports it' : 'joins rounds', () => {
    const node = follow(policies);
    const { isNeeded } = node.consent;
    expect([declines(node), isNeeded, node.consent.listConditions().length > 0]).toEqual(Array(3).fill(isDeclined));
  });

  it('decides the same after a restart', () => expect(declinesAfterStart(follow(policies).latest)).toBe(isDeclined));
});

it('names the change and the command, and logs them once', () => {
  const { consent, latest } = follow([STRONG, WEAK]);
  consent.observe(latest);
  expect(consent.listConditions()).toMatchObject([
    {
      severity: 'broken',
      detail: expect.stringMatching(/version 2 .*no longer requires 3 routers per pair/),
      remedies: [
        { command: ['privacy', 'accept', '2'] },
        { text: expect.stringContaining('acceptPolicyVersion') },
        { text: 'or restore --min-routers-per-pair' },
      ],
    },
  ]);
  expect(log.warn.mock.calls).toEqual([[{ code: 'terms_weakened' }, expect.stringContaining('privacy accept 2')]]);
});

it('declines a weaker policy that it has not observed', () => {
  expect(declines({ consent: follow([STRONG]).consent, latest: createViews(STRONG, WEAK)[1] })).toBe(true);
});

it("declines if the owner's new cluster has weaker terms", () => {
  follow([STRONG]);
  const cluster = '2'.repeat(16) as typeof CLUSTER;
  expect(declinesAfterStart(createViews({ ...WEAK, cluster })[0], { cluster })).toBe(true);
});

describe.each<[string, TermChanges[], number, boolean]>([
  ['the weaker policy', [STRONG, WEAK], 2, true],
  ['a weaker policy that has been renewed', [STRONG, WEAK, WEAK], 2, true],
  ['the first weaker policy after a second is withdrawn', [STRONG, WEAK, WEAKER, WEAK], 2, true],
  ['the second of two weaker policies', [STRONG, WEAK, WEAKER], 3, true],
  ['the first of two weaker policies', [STRONG, WEAK, WEAKER], 2, false],
  ['the policy that it already follows', [STRONG, WEAK], 1, false],
  ['a future policy', [STRONG, WEAK], 3, false],
  ['a withdrawn policy whose terms have returned', [STRONG, WEAK, STRONG, WEAK], 2, false],
])('when the owner names %s', (_, policies, version, joins) => {
  it(`${joins ? 'joins' : 'declines'} with the setting`, () => {
    expect(declines(follow(policies, { acceptPolicyVersion: version }))).toBe(!joins);
  });

  it('records the effect of the setting at a restart', () => {
    const { latest } = follow(policies);
    start(latest, { acceptPolicyVersion: version });
    expect(declinesAfterStart(latest)).toBe(!joins);
  });

  it(`${joins ? 'accepts' : 'rejects'} the command durably`, () => {
    const { consent, latest } = follow(policies);
    const accept = () => consent.accept(version, latest.policy.version);
    if (joins) expect(String(accept())).toContain('no longer requires 3 routers');
    else expect(accept).toThrow(`needs your consent to version ${policies.length} `);
    expect([declines({ consent, latest }), declinesAfterStart(latest)]).toEqual([!joins, !joins]);
  });
});

describe('when a declined policy is followed by many documents', () => {
  it('can still accept it after many rosters', () => {
    const { consent, latest } = follow([STRONG, WEAK, WEAK]);
    for (let rosters = 0; rosters < 100; rosters++) consent.observe(latest);
    consent.accept(2, 3);
    expect(declines({ consent, latest })).toBe(false);
  });

  it('forgets its number after many policies', () => {
    const { consent } = follow([STRONG, ...Array<TermChanges>(100).fill(WEAK)]);
    expect(() => consent.accept(2, 101)).toThrow('needs your consent to version 101');
  });
});

describe('when no policy needs consent', () => {
  it('lets the command be repeated', () => expect(follow([STRONG, STRONG]).consent.accept(2, 2)).toEqual([]));

  it('rejects a version that the node has not received', () => {
    expect(() => follow([STRONG]).consent.accept(2, 1)).toThrow('has not received version 2');
  });
});

it('still declines if the consent cannot be stored', () => {
  const node = follow([STRONG, WEAK]);
  database?.run('DROP TABLE accepted_terms');
  expect(() => node.consent.accept(2, 2)).toThrow();
  expect(declines(node)).toBe(true);
});

it.each<[Settings, boolean]>([
  [{ localFleet: true, coordinatorUrl: 'http://127.0.0.1:8400' }, false],
  [{ localFleet: true, coordinatorUrl: 'https://coordinator.example' }, true],
  [{ coordinatorUrl: 'http://127.0.0.1:8400' }, true],
])('follows the operator only in a trial: %j', (settings, isDeclined) => {
  expect(declines(follow([STRONG, WEAK], settings))).toBe(isDeclined);
});

describe('when the node was killed before it recorded a stored policy', () => {
  it('declines a weaker policy', () => {
    follow([STRONG]);
    expect(declinesAfterStart(createViews(STRONG, WEAK)[1])).toBe(true);
  });

  it('records a stronger policy', () => {
    follow([WEAK]);
    const views = createViews(WEAK, STRONG, WEAK);
    start(views[1]);
    expect(declinesAfterStart(views[2])).toBe(true);
  });
});

describe('without a record in the database', () => {
  it('compares its first policy with the terms of join', () => {
    saveJoinedTerms(createViews(STRONG)[0]);
    expect(declinesAfterStart(createViews(WEAK)[0])).toBe(true);
  });

  it('compares it with the guarantee if join left no record', () => {
    writeFileSync(locateGuarantee(directory()), describePairMinimum({ routers: 3, requests: 400 }));
    expect(declines(follow([WEAK]))).toBe(true);
  });

  it('compares with the earlier policies that it retains', () => {
    expect(declinesAfterStart(createViews(STRONG, WEAK, WEAK)[2])).toBe(true);
  });
});

describe.each<[string, () => void]>([
  ['the record of join', () => writeFileSync(locateTermsRecord(directory()), '{')],
  ...['{', '{}', '{"accepted":{"threshold":"3"},"declined":[]}'].map((body): [string, () => void] => [
    `its own record (${body})`,
    () => (database = openDatabase()).run('INSERT INTO accepted_terms VALUES (1, ?)', body),
  ]),
])('when %s is damaged', (_, damage) => {
  beforeEach(() => void damage());

  it('declines every policy, also after a restart', () => {
    const node = follow([STRONG]);
    expect(node.consent.listConditions()).toMatchObject([{ detail: expect.stringContaining('is damaged') }]);
    expect([declines(node), declinesAfterStart(node.latest)]).toEqual([true, true]);
  });

  it('joins once the owner accepts the policy', () => {
    const { consent, latest } = follow([STRONG]);
    consent.accept(1, 1);
    expect(declinesAfterStart(latest)).toBe(false);
  });
});

describe('when an earlier release has followed a weaker policy', () => {
  const views = createViews(STRONG, WEAK, WEAKER);

  beforeEach(() => {
    saveJoinedTerms(views[0]);
    const released = routerMigrations.findIndex(({ sql }) => sql?.includes('accepted_terms'));
    const earlier = openDatabase(routerMigrations.slice(0, released));
    earlier.run("INSERT INTO event (type, body) VALUES ('fleet-updated', x'')");
    earlier.close();
  });

  it('accepts that policy', () => expect(declinesAfterStart(views[1])).toBe(false));

  it('declines the next weaker policy', () => {
    start(views[1]);
    expect(declinesAfterStart(views[2])).toBe(true);
  });
});
