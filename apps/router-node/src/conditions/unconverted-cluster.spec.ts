import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type ClusterHash } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { checkConversion } from './unconverted-cluster';

const cluster = 'ab' as ClusterHash;
const pairs = { models: ['m'], maxRequests: 5 };

it.each([
  ['signed pairs', 'request', createSignedLayout({ pairs }), false, false],
  ['a layout without pairs', 'request', createSignedLayout(), undefined, true],
  ['the unit request and no layout', 'request', undefined, undefined, true],
  ['the unit router and a catalogue', 'router', undefined, false, true],
  ['the unit router and a vector', 'router', undefined, true, false],
  ['the unit router and an unknown plan', 'router', undefined, undefined, false],
])('judges a cluster with %s', (_, unit, layout, isVectorCluster, isReported) => {
  const view = { policy: { clusters: [{ cluster, layout, privacy_units: [unit] }] } } as unknown as FleetView;
  expect(checkConversion({ cluster }, view, isVectorCluster)).toHaveLength(Number(isReported));
});
