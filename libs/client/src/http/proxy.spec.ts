import { findProxy } from './proxy';

const ORIGIN = 'https://fleet.example.invalid';
const SOCKS = 'socks5://proxy.invalid:1080';

it.each(['proxy.invalid:3128', 'user:secret@proxy.invalid', '[::1]:3128'])('assumes http:// for %s', (address) => {
  expect(findProxy(ORIGIN, { HTTPS_PROXY: ` ${address}\r` })).toBe(`http://${address}`);
});

it('falls back to HTTP_PROXY for an HTTPS service', () => {
  expect(findProxy(ORIGIN, { HTTP_PROXY: 'http://proxy.invalid' })).toBe('http://proxy.invalid');
});

it.each([SOCKS, 'http://', 'http:/proxy', 'proxy:port'])('rejects %s if the service needs it', (HTTPS_PROXY) => {
  expect(() => findProxy(ORIGIN, { HTTPS_PROXY })).toThrow('HTTPS_PROXY must be');
});

it.each([
  ['http://fleet.invalid', ''],
  ['https://localhost:8500', ''],
  ['https://[::1]:8500', ''],
  [ORIGIN, '*'],
  [ORIGIN, 'other, *.Example.invalid'],
  [ORIGIN, 'fleet.example.invalid:443'],
])('ignores an unusable HTTPS_PROXY for %s with NO_PROXY=%s', (origin, NO_PROXY) => {
  expect(findProxy(origin, { HTTPS_PROXY: SOCKS, NO_PROXY })).toBeUndefined();
});

it.each(['ample.invalid', 'example.invalid:80', ','])('uses the proxy despite NO_PROXY=%s', (NO_PROXY) => {
  expect(findProxy(ORIGIN, { HTTPS_PROXY: 'proxy.invalid', NO_PROXY })).toBeDefined();
});
