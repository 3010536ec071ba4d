/** Tests how `secagg status` words a service's remedies for its reader. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Overview, type RouterNodeStatus } from '@secagg/client';
import { type Due } from '@secagg/coordinator-api/coordinator/replies';
import { formatAction } from '@secagg/conditions/render';
import { shellQuote } from '@secagg/host/shell-quote';
import { mockNpx } from '../../test/support/npx';
import { findTarget } from '../../test/support/find-target';
import { json } from '../../test/support/secagg';
import { listFleetProblems, listNodeProblems } from './problems';
import { formatProblems } from './report';

const directory = mkdtempSync(join(tmpdir(), 'secagg-problems-'));
beforeAll(() => json('fleet', 'init', 'acme', '--cluster', 'eu', '--models', 'm', '--dir', directory));
beforeEach(() => void jest.replaceProperty(process, 'env', { SECAGG_FLEET_DIR: directory }));
afterEach(() => jest.restoreAllMocks());
afterAll(() => rmSync(directory, { recursive: true }));

const createProblem = (remedies: Due['remedies']): Due => ({
  reason: 'example',
  severity: 'due',
  detail: 'cause',
  action: "the service's text",
  command: 'secagg example',
  cluster: null,
  remedies,
});
const RENEW = createProblem([{ actor: 'authority', text: 'renew it', command: ['fleet', 'renew'] }]);
const NAMES = createProblem([{ actor: 'node_owner', text: 'list them', command: ['names'] }]);

const adviseForNode = (problem: Due, fleet: string, selection?: string[]): string =>
  formatAction(listNodeProblems(findTarget(), { fleet, due: [problem] } as RouterNodeStatus, selection)[0]);
const adviseForFleet = (problem: Due, overview: Partial<Overview>): string =>
  formatAction(listFleetProblems(findTarget(), { due: [problem], clusters: [], ...overview } as Overview)[0]);

describe("with a remedy of the fleet's authority", () => {
  it.each([
    ['acme', 'renew it (secagg fleet renew)'],
    ['other', "ask the fleet's authority to renew it (secagg fleet renew)"],
  ])('addresses the holder of the key of acme, for the fleet %s', (fleet, advice) =>
    expect([adviseForNode(RENEW, fleet), adviseForFleet(RENEW, { fleet })]).toEqual([advice, advice]),
  );
});

it("gives the operator's remedy to a login, but not to a member", () => {
  const problem = createProblem([{ actor: 'operator', text: 'reload it' }]);
  expect(adviseForFleet(problem, { fleet: 'other', contacts: [] })).toBe('reload it');
  expect(adviseForFleet(problem, { fleet: 'other' })).toBe("ask the fleet's operator to reload it");
});

it("repeats the node's URL and token file in a command that queries it", () =>
  expect(adviseForNode(NAMES, 'acme', ['http://node:8500', '--token-file', 'my token'])).toBe(
    `list them (secagg names http://node:8500 --token-file ${shellQuote('my token')})`,
  ));

it('omits npx from a command that the reader passes on', () => {
  mockNpx(directory);
  const due = [createProblem([...RENEW.remedies!, ...NAMES.remedies!])];
  expect(
    formatProblems(
      findTarget(),
      'To do',
      listNodeProblems(findTarget(), { fleet: 'other', due } as RouterNodeStatus),
    ).slice(2),
  ).toEqual([
    '  example: Example',
    '    - cause',
    "    -> ask the fleet's authority to renew it",
    '         secagg fleet renew',
    '    Other options:',
    '      - list them',
    '          npx secagg names',
  ]);
});

it('starts a command with npx if the reader used npx', () => {
  mockNpx(directory);
  expect(formatProblems(findTarget(), 'To do', [RENEW]).at(-1)).toMatch(/^ +npx secagg example$/);
});

it.each([
  ['an earlier', undefined],
  ['a later', [{ actor: 'auditor', text: 'audit it' }]],
])('retains the text of %s release', (_, remedies) =>
  expect(adviseForNode(createProblem(remedies), 'acme')).toBe("the service's text (secagg example)"),
);
