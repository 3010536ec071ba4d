import { defineOperation, noContent, type Operation } from '@secagg/http/operation';
import { type OwnerProofs } from '../secrets/owner-proofs';
import { restrictCallers } from './callers';

it.each<[string, Partial<Operation>]>([
  ['an unlisted POST', { method: 'post' }],
  ['an unlisted PUT', { method: 'put' }],
  ['an unlisted DELETE', { method: 'delete' }],
  ["a gateway's operation without a login", { id: 'post-scores', method: 'post', withoutLogin: true }],
])('does not let the node serve %s', (_name, fields) => {
  const operation = defineOperation({ id: 'new', path: '/', summary: '', replies: {}, handle: async () => noContent });
  expect(() => restrictCallers({ ...operation, ...fields }, {} as OwnerProofs)).toThrow('state who may call');
});
