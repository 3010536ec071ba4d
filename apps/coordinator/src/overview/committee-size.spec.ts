import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { recommendTerms } from '@secagg/protocol/internal/policy/recommend-terms';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { random } from '@secagg/test-support/random';
import { checkCommitteeSize } from './committee-size';

/** Returns a fleet that has grown to this many routers, with the committee of its first size. */
function createView(owners: 'one' | 'several', routers: number, firstSize = 6): FleetView {
  const { committee, colluders, pairs } = recommendTerms({ owners, nodes: firstSize });
  const cluster = {
    privacy_units: ['request' as const],
    layout: createSignedLayout({ pairs: { models: ['m'], ...pairs } }),
    min_participants_per_group: Math.ceil(0.75 * routers),
    min_assumed_colluders: colluders,
  };
  const policy = { protocol_versions: [1, 3, 4] };
  return new LocalFleet({ routers, committee, cluster, policy, random, nowMs: Date.UTC(2026, 0, 1) }).view;
}

it('states the command and its cost for ten routers of several owners', () => {
  const [note] = checkCommitteeSize(createView('several', 10));
  expect(note).toMatchObject({ reason: 'small_committee', severity: 'note' });
  // Five honest routers instead of six must supply the noise, and sqrt(6/5) is 1.095.
  expect(note.remedies[0].text).toContain('up to 10% more noise');
  expect(note.remedies[0].command?.join(' ')).toBe('fleet policy --committee 7 --threshold 3 --candidates NAMES');
});

it('recognises several owners by the organisations on the roster', () => {
  const view = createView('one', 10);
  const certificates = new Map([...view.certificates].map(([id, held]) => [id, { ...held, organisation: id }]));
  expect(checkCommitteeSize({ ...view, certificates })).toHaveLength(1);
});

it.each([
  ['nine routers', createView('several', 9)],
  ['one owner', createView('one', 10)],
  ['a 3-of-7 committee', createView('several', 20, 20)],
])('has no note for %s', (_name, view) => expect(checkCommitteeSize(view)).toEqual([]));
