/** Logs a browser in with a link that `secagg start` or `secagg status` has printed. */
import { LOGIN_CODE_BYTES } from '@secagg/host/login-code';
import { cbor } from '@secagg/http/content';
import { type Logins } from '@secagg/http/logins';
import { defineOperation, noContent, type Operation } from '@secagg/http/operation';
import { SecaggError } from '@secagg/schema';
import * as z from 'zod';
import { LoginLinks } from '../secrets/login-links';

const codeSchema = z.string().meta({ format: 'binary', description: "The link's code, decoded from base64url." });

/** @param logins undefined if the node has no token */
export function postLoginLink(logins: Logins | undefined, now: () => number): Operation {
  const links = new LoginLinks(now, now() - 1000 * process.uptime());
  return defineOperation({
    id: 'post-login',
    method: 'post',
    path: '/v1/session/signed',
    summary: 'Exchange the single-use code of a login link for a session cookie that lasts twelve hours',
    request: [cbor({ type: 'login-code', schema: codeSchema })],
    withoutLogin: true,
    replies: {
      204: 'Logged in',
      401: 'The code is not valid, has expired or was already used',
      404: 'This node has no token',
    },
    async handle(call) {
      if (!logins) throw new SecaggError('not_found', 'this node has no token');
      const code = await call.body(LOGIN_CODE_BYTES);
      const cookie = logins.beginProven((login) => links.redeem(code, login), call.headers);
      return { ...noContent, headers: { 'set-cookie': cookie } };
    },
  });
}
