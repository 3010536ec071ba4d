import { expandElement } from './encrypt';

const inputs = {
  suite: 'rlwe-2048',
  epochHash: new Uint8Array(32),
  configHash: new Uint8Array(32),
  element: 0,
  p: 2 ** 27 - 1,
};
const altered: typeof inputs = {
  suite: 'rlwe-4096',
  epochHash: new Uint8Array(32).fill(1),
  configHash: new Uint8Array(32).fill(1),
  element: 1,
  p: 2 ** 27 - 3,
};
const expand = ({ element, p, suite, ...hashes }: typeof inputs): Uint32Array =>
  expandElement({ suite: suite as 'rlwe-2048', ...hashes }, element, p).subarray(0, 8);

it.each(Object.entries(altered))('derives another public element from another %s', (name, value) => {
  expect(expand({ ...inputs, [name]: value })).not.toEqual(expand(inputs));
});
