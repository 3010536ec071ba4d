import { isLocalCall } from './monitor-access';

it.each([
  ['127.0.0.1', '127.0.0.1:9500'],
  ['::ffff:127.0.0.1', 'LOCALHOST:9500'],
  ['::1', '[::1]:9500'],
])('trusts %s with the host %s', (peerAddress, host) => {
  expect(isLocalCall({ peerAddress, headers: { host } })).toBe(true);
});

it.each([
  ['another machine', '192.0.2.1', { host: 'localhost' }],
  ['another IPv6 machine', '2001:db8::1', { host: '[::1]' }],
  ['an unknown peer', undefined, { host: 'localhost' }],
  ['a foreign name', '127.0.0.1', { host: '127.0.0.1.example' }],
  ['a service mesh', '127.0.0.6', { host: '192.0.2.1:9500' }],
  ['a local proxy', '127.0.0.1', { host: 'localhost', 'x-forwarded-for': '192.0.2.1' }],
  ['a request without a host', '127.0.0.1', {}],
])('does not trust %s', (_, peerAddress, headers) => {
  expect(isLocalCall({ peerAddress, headers })).toBe(false);
});
