import { createLoginCode } from '@secagg/host/login-code';
import { hashToken } from '@secagg/host/public-files';
import { LoginLinks } from './login-links';

const TOKEN = 'a-token-of-some-length';
const LOGIN = { name: 'berlin', role: 'operator', tokenHash: hashToken(TOKEN) } as const;
const MINUTE_MS = 60_000;
const NOW_MS = Date.UTC(2027, 0, 1);

const createCode = (ageMs = 0, token = TOKEN): Buffer => Buffer.from(createLoginCode(token, NOW_MS - ageMs));
const createLinks = (uptimeMs = 60 * MINUTE_MS): LoginLinks => new LoginLinks(() => NOW_MS, NOW_MS - uptimeMs);

it('accepts each code once', () => {
  const [links, first, second] = [createLinks(), createCode(4 * MINUTE_MS), createCode()];
  expect([first, second, first, second].map((code) => links.redeem(code, LOGIN))).toEqual([true, true, false, false]);
});

it.each([
  ['has expired', createCode(5 * MINUTE_MS + 1)],
  ['is dated in the future', createCode(-2 * MINUTE_MS)],
  ['belongs to another token', createCode(0, 'another-token-of-some-length')],
  ['is truncated', createCode().subarray(1)],
])('rejects a code that %s', (_, code) => expect(createLinks().redeem(code, LOGIN)).toBe(false));

it('rejects a code from before the restart', () =>
  expect(createLinks(1000).redeem(createCode(2000), LOGIN)).toBe(false));

it('accepts a code from a leading clock only once across a restart', () => {
  const code = createCode(-30_000);
  const isAcceptedBefore = createLinks().redeem(code, LOGIN);
  jest.isolateModules(() => {
    const restarted: { LoginLinks: typeof LoginLinks } = jest.requireActual('./login-links');
    const links = new restarted.LoginLinks(() => NOW_MS + 40_000, NOW_MS + 10_000);
    expect([isAcceptedBefore, links.redeem(code, LOGIN)]).toEqual([false, true]);
  });
});

it('rejects a used code after a restart within the same process', () => {
  const code = createCode();
  expect([createLinks(), createLinks()].map((links) => links.redeem(code, LOGIN))).toEqual([true, false]);
});

it('rejects a code in which any byte has changed', () => {
  const code = createCode();
  const changed = [...code.keys()].map((index) => Buffer.from(code.map((byte, i) => (i === index ? byte ^ 1 : byte))));
  expect(changed.filter((other) => createLinks().redeem(other, LOGIN))).toEqual([]);
});
