/**
 * Checks that docs/reference lists exactly the states and codes that a user can encounter, that
 * docs/reference/connect-your-router.md lists the fields of an observation, and that docs/design/protocol.md lists each
 * error code under its HTTP status.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { routerNodeStatusSchema } from '@secagg/client/internal/router-node/status';
import { roundWaits } from '@secagg/metrics/internal/rounds';
import { priorProblemSchema } from '@secagg/priors/internal/pack';
import { RewardObservation } from '@secagg/schema';
import { abortReason } from '@secagg/schema/internal/messages/round';
import { roundPhase } from '@secagg/schema/internal/messages/work';
import { problems } from '@secagg/schema/internal/problems';
import { coordinatorReasons, parentReasons, putOffReasons, routerNodeReasons } from '@secagg/schema/internal/readiness';

const workspace = resolve(__dirname, '../..');
const pages = readdirSync(join(workspace, 'docs/reference')).map((name) => `docs/reference/${name}`);
const sections = pages.flatMap((page) =>
  readFileSync(join(workspace, page), 'utf8')
    .split(/^#+ /m)
    .map((text) => ({ page, text })),
);

interface Entry {
  readonly codes: readonly string[];
  readonly text: string;
}

/** Parses the list under a heading. Entries have the form "- `code`, `another`: Meaning. Fix." */
function listUnder(heading: string): { page: string; entries: Entry[] } {
  const found = sections.find(({ text }) => text.startsWith(`${heading}\n`) && text.includes('\n- `'));
  if (found === undefined) throw new Error(`there is no section ${heading} with a list`);
  const entries = [...found.text.matchAll(/^- (`[\w-]+`(?:, `[\w-]+`)*): (.+)$/gm)].map(([, codes, text]) => ({
    codes: [...codes.matchAll(/`([\w-]+)`/g)].map(([, code]) => code),
    text,
  }));
  return { page: found.page, entries };
}

const states = routerNodeStatusSchema.shape.participations.element.shape.state.options;
it.each<[string, string, readonly string[]]>([
  ['round phases', 'Phases of a round', roundPhase.options],
  ['abort reasons', 'Abort reasons', abortReason.options],
  ['participation states', 'Participation states', states],
  ['problems with priors', 'Problems with priors', priorProblemSchema.shape.code.options],
  ['error codes', 'Error codes', Object.keys(problems)],
  ['reasons that a round is waiting', 'What a round waits for', roundWaits],
  ['reasons that a round is deferred', 'Deferred rounds', putOffReasons],
])('documents all %s with advice', (_what, heading, wanted) => {
  const { entries } = expectList(heading, wanted);
  const silent = entries.filter(({ text }) => !/[.)?] \S/.test(text));
  expect(silent).toEqual([]);
});

it('documents all fields of an observation', () => {
  expectList('Fields of an observation', Object.keys(RewardObservation.shape));
});

function expectList(heading: string, wanted: readonly string[]): ReturnType<typeof listUnder> {
  const { page, entries } = listUnder(heading);
  // Include the location, so that a failure shows what to fix.
  const placed = (each: readonly string[]) => each.map((code) => `under "${heading}" in ${page}: ${code}`).sort();
  expect(placed(entries.flatMap(({ codes }) => codes))).toEqual(placed(wanted));
  return { page, entries };
}

it('lists each problem code under its status in docs/design/protocol.md', () => {
  const protocol = readFileSync(join(workspace, 'docs/design/protocol.md'), 'utf8');
  const [, section] = protocol.split(/^## \d+\. Problem codes$/m);
  const listed = [...section.split(/^## /m)[0].matchAll(/^- (\d+): (.+)$/gm)].flatMap(([, status, codes]) =>
    codes
      .replace(/ \([^)]*\)/g, '')
      .split(', ')
      .map((code) => `docs/design/protocol.md, "Problem codes": ${status} ${code}`),
  );
  const wanted = Object.entries(problems).map(
    ([code, { status }]) => `docs/design/protocol.md, "Problem codes": ${status} ${code}`,
  );
  expect(listed.sort()).toEqual(wanted.sort());
});

it.each<[string, readonly string[], readonly string[]]>([
  ['Coordinator', coordinatorReasons, ['Coordinator or router-node']],
  ['Router-node', routerNodeReasons, ['Coordinator or router-node']],
  ['Parent', parentReasons, []],
])('lists each readiness reason under %s', (service, reasons, shared) => {
  const listed = sections
    .filter(
      ({ page, text }) => page.endsWith('troubleshooting.md') && [service, ...shared].includes(text.split('\n')[0]),
    )
    .flatMap(({ text }) => [...text.matchAll(/^\| `(\w+)` \|/gm)].map(([, reason]) => reason));
  expect(reasons.filter((reason) => !listed.includes(reason))).toEqual([]);
});
