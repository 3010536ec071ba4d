import { checkResponse } from './fuzz-routes';

const request = { bytes: Buffer.from('POST / HTTP/1.1\r\n\r\n'), cut: false };
const problem = (status: number, code: string) => ({
  status,
  type: 'application/problem+json; charset=utf-8',
  body: `{"title":"x","status":${status},"code":"${code}"}`,
});

it.each([
  ['a successful response', { status: 200, type: '', body: '' }],
  ['a problem with a known code', problem(422, 'invalid')],
])('accepts %s', (_name, answer) => {
  expect(checkResponse(request, answer)).toBeUndefined();
});

it.each([
  ['an internal error', problem(500, 'internal')],
  ['an unknown code', problem(422, 'whatever')],
  ['the default Node.js response to invalid HTTP', { status: 400, type: '', body: '' }],
  ['an HTML error page', { status: 404, type: 'text/html', body: '<html>' }],
  ['a missing response to a complete request', { status: 0, type: '', body: '' }],
])('reports %s', (_name, answer) => {
  expect(checkResponse(request, answer)).toEqual(expect.any(String));
});

it('expects no response to a truncated request', () => {
  expect(checkResponse({ ...request, cut: true }, { status: 0, type: '', body: '' })).toBeUndefined();
});
