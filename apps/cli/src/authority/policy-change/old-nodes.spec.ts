import { type Overview } from '@secagg/client';
import { findOldNodes } from './old-nodes';

const createOverview = (routers: number, versions: Record<string, string | null | undefined>): Overview =>
  ({ routers, contacts: Object.entries(versions).map(([party, version]) => ({ party, version })) }) as Overview;

it('separates old routers from those of an unknown release', () => {
  const versions = { a: '0.9.0', b: '0.18.0', c: null, d: '0.100.0', e: '0.17.3', candidate: undefined };
  expect(findOldNodes(createOverview(5, versions), '0.18.0')).toEqual({ old: ['a', 'e'], unknown: ['c'] });
});

it('does not clear the routers if the overview omits their releases', () => {
  expect(findOldNodes(createOverview(1, { a: undefined }), '0.18.0')).toBeUndefined();
});
