/**
 * Authenticates operators by a bearer token, or by a session cookie that a browser obtains with a token.
 *
 * Tokens have 256 random bits, so a plain SHA-256 protects them. A service stores only the sessions that have ended
 * (docs/design/adr/0322-a-logout-is-stored.md), so a login needs no write, and a logout also ends a copied cookie.
 */
import { createHmac, hkdfSync, randomBytes, timingSafeEqual } from 'node:crypto';
import { hashToken, type LoginEntry, loginRoles } from '@secagg/host/public-files';
import { SecaggError } from '@secagg/schema';
import { checkJsonStructure } from '@secagg/schema/internal/json-structure';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import * as z from 'zod';
import { RateLimit } from './admission';
import { json, describeReply } from './content';
import { defineOperation, jsonReply, noContent, type Operation } from './operation';
import { invalid } from './parameters';

type Headers = Readonly<Record<string, string | string[] | undefined>>;

export type Login = Pick<LoginEntry, 'name' | 'role'>;

/**
 * The rate limit for failed logins from one address: a burst of ten, then one every five seconds. A valid token is
 * always accepted, so that an attacker behind the same proxy cannot lock operators out. This is safe because tokens are
 * random and too long to guess.
 */
const ATTEMPTS = { perSecond: 0.2, burst: 10, callers: 10_000 };

/** The lifetime of a session, long enough for a working day. */
const SESSION_MS = 12 * HOUR_MS;
/** A logout is stored for longer than any cookie lasts, because the clocks of replicas can differ. */
const LOGOUT_RETENTION_MS = 2 * SESSION_MS;
const SESSION_ID_BYTES = 16;

/** The durable record of logouts, which all replicas of a service share. */
export interface EndedSessions {
  /** Stores a logout until `untilMs`, and deletes those that have expired by `nowMs`. */
  add(id: string, untilMs: number, nowMs: number): Promise<void> | void;
  has(id: string): Promise<boolean> | boolean;
}

interface Sessions {
  readonly ended: EndedSessions;
  /** Looks up an operator who may log in by signature. Its public key takes the place of the token hash. */
  readonly certified?: (name: string) => LoginEntry | undefined;
}

/** A cookie whose MAC is valid, and that has not expired. */
interface ValidCookie {
  readonly id: string;
  readonly login: LoginEntry;
}

export const readBearerToken = ({ authorization }: Headers): string | undefined =>
  /^bearer +([^ ]+) *$/i.exec(String(authorization))?.[1];

/**
 * Issues and verifies session cookies. A cookie contains a random session id, the login name and the expiry time,
 * protected by a MAC, so sessions survive restarts and work on every replica.
 */
export class Logins {
  private readonly key: Uint8Array;
  /** Unique per service, because cookies are not isolated by port and services may share a host. */
  private readonly cookieName: string;
  private readonly attempts = new RateLimit(ATTEMPTS);
  /** The outcome of {@link loadSession} for each request with a valid cookie. */
  private readonly states = new WeakMap<Headers, 'active' | 'ended' | 'unknown'>();

  /**
   * @param secret The service's secret, from which the cookie key is derived with HKDF-SHA256 (RFC 5869). Replicas
   * share the secret, so they accept the same cookies.
   * @param sessions Omit it for a service that accepts only bearer tokens.
   */
  constructor(
    private readonly operators: () => readonly LoginEntry[],
    secret: Uint8Array,
    private readonly now: () => number,
    private readonly sessions?: Sessions,
  ) {
    this.key = new Uint8Array(hkdfSync('sha256', secret, new Uint8Array(), 'secagg/session-cookie/v1', 32));
    this.cookieName = `secagg-${createHmac('sha256', this.key).update('name').digest('hex').slice(0, 12)}`;
  }

  /** Checks whether the request's session has ended. The other methods accept a cookie only after this check. */
  async loadSession(headers: Headers): Promise<void> {
    const cookie = this.readCookie(headers);
    if (!cookie || !this.sessions) return;
    try {
      this.states.set(headers, (await this.sessions.ended.has(cookie.id)) ? 'ended' : 'active');
    } catch {
      // The request fails later, and only if it needs its login. The page's own files must load during an outage.
      this.states.set(headers, 'unknown');
    }
  }

  /**
   * Returns the caller's login.
   * @throws SecaggError `bad_token` without a valid token or cookie, or `unavailable` if a logout cannot be ruled out
   */
  of(headers: Headers): Login {
    const { authorization } = headers;
    // Ignore Basic credentials, which browsers keep sending if a proxy in front of the service asked for them.
    if (authorization !== undefined && !/^basic /i.test(String(authorization)))
      return this.byToken(readBearerToken(headers));
    const state = this.states.get(headers);
    if (state === 'unknown')
      throw new SecaggError('unavailable', 'the service cannot read its database to check the session; retry later');
    const operator = state === 'active' ? this.readCookie(headers)?.login : undefined;
    if (!operator) throw new SecaggError('bad_token', 'the request has no bearer token or valid session cookie');
    return operator;
  }

  /** Returns the caller's login, or undefined for an anonymous caller. */
  known(headers: Headers): Login | undefined {
    try {
      return this.of(headers);
    } catch (error) {
      if (error instanceof SecaggError && error.code === 'bad_token') return undefined;
      throw error;
    }
  }

  /** Exchanges a token for a cookie. Throws `bad_token`, or `overloaded` after too many failures from the address. */
  begin(token: string, headers: Headers, address: string): { login: Login; cookie: string } {
    try {
      const operator = this.byToken(token);
      return { login: operator, cookie: this.issueCookie(operator, headers) };
    } catch (error) {
      this.attempts.require(address, performance.now(), 'too many failed logins from this address');
      throw error;
    }
  }

  /** Issues a cookie for a certified operator. The caller must already have verified the operator's signature. */
  beginCertified(name: string, headers: Headers): string {
    const operator = this.sessions?.certified?.(name);
    if (!operator) throw new SecaggError('bad_token', `${name} is not allowed to log in to this service`);
    return this.issueCookie(operator, headers);
  }

  /** Issues a cookie for the login whose token the caller has proved to know. Throws `bad_token` if there is none. */
  beginProven(isProven: (login: LoginEntry) => boolean, headers: Headers): string {
    const operator = this.operators().find(isProven);
    if (!operator) throw new SecaggError('bad_token', 'the login link is not valid, has expired or was already used');
    return this.issueCookie(operator, headers);
  }

  /**
   * Ends the request's session on every replica, and returns a Set-Cookie value that deletes its cookie.
   * @throws SecaggError `unavailable` if the logout was not stored. The browser then retains its cookie for a retry.
   */
  async end(headers: Headers): Promise<string> {
    const cookie = this.readCookie(headers);
    const nowMs = this.now();
    try {
      if (cookie) await this.sessions?.ended.add(cookie.id, nowMs + LOGOUT_RETENTION_MS, nowMs);
    } catch {
      throw new SecaggError('unavailable', 'the service cannot store the logout; retry later');
    }
    return this.cookie('', 0, headers);
  }

  private issueCookie(operator: LoginEntry, headers: Headers): string {
    const expiresMs = this.now() + SESSION_MS;
    // A further login in the same browser continues its session, so that one logout also ends the replaced cookie.
    const current = this.states.get(headers) === 'active' ? this.readCookie(headers) : undefined;
    const id = current?.login.name === operator.name ? current.id : randomBytes(SESSION_ID_BYTES).toString('hex');
    const value = `${expiresMs}.${id}.${operator.name}.${this.mac(operator, id, expiresMs).toString('base64url')}`;
    return this.cookie(value, SESSION_MS / 1000, headers);
  }

  private cookie(value: string, seconds: number, headers: Headers): string {
    // If the proxy reports that the browser used TLS, restrict the cookie to TLS connections.
    const secure = headers['x-forwarded-proto'] === 'https' ? '; Secure' : '';
    return `${this.cookieName}=${value}; Path=/; Max-Age=${seconds}; HttpOnly; SameSite=Strict${secure}`;
  }

  /** Returns undefined if the cookie is missing or expired, or if the operator's token or role has changed. */
  private readCookie({ cookie = '' }: Headers): ValidCookie | undefined {
    const value = String(cookie)
      .split(';')
      .map((pair) => pair.trim())
      .find((pair) => pair.startsWith(`${this.cookieName}=`))
      ?.slice(this.cookieName.length + 1);
    const [, expires, id, name, mac] = /^(\d{1,16})\.([\da-f]{32})\.(.+)\.([\w-]{43})$/.exec(value ?? '') ?? [];
    if (name === undefined || !(this.now() < Number(expires))) return undefined;
    const given = Buffer.from(mac, 'base64url');
    // The same name may have both a token and a certificate.
    const certified = this.sessions?.certified?.(name);
    const named = [...this.operators().filter((known) => known.name === name), ...(certified ? [certified] : [])];
    const login = named.find((operator) => timingSafeEqual(given, this.mac(operator, id, Number(expires))));
    return login && { id, login };
  }

  private mac({ name, role, tokenHash }: LoginEntry, id: string, expiresMs: number): Buffer {
    return createHmac('sha256', this.key).update(`${expiresMs}.${id}.${name}.${role}.`).update(tokenHash).digest();
  }

  private byToken(token: string | undefined): LoginEntry {
    if (token === undefined) throw new SecaggError('bad_token', 'the request has no bearer token');
    // Compare fixed-length digests against every entry, so that the timing reveals nothing.
    const hash = hashToken(token);
    const [found] = this.operators().filter(({ tokenHash }) => timingSafeEqual(hash, tokenHash));
    if (!found) throw new SecaggError('bad_token', 'the token is not valid');
    return found;
  }
}

// The session endpoints that the dashboard uses to log in.

const sessionSchema = z.object({
  service: z.enum(['coordinator', 'router-node']),
  id: z.string().describe("The service's party id."),
  /** Null if the caller is not logged in. */
  login: z.object({ name: z.string(), role: z.enum(loginRoles) }).nullable(),
  /** Whether the service has logins. If false, any client that can reach it has full access. */
  needs_login: z.boolean(),
  /** Instructions for logging in if no tokens are configured. */
  advice: z.string().nullable(),
});
export type Session = z.infer<typeof sessionSchema>;

const tokenSchema = z.strictObject({ token: z.string().min(1).max(1024) });

interface LoginTerms {
  readonly service: Session['service'];
  readonly id: string;
  /** Undefined if the service has no logins. */
  readonly logins: Logins | undefined;
  /** Instructions for logging in without a token. Omit it if tokens are configured or no login is needed. */
  readonly advice?: string | undefined;
}

export function sessionOperations({ service, id, logins, advice }: LoginTerms): Operation[] {
  const describeSession = (login: Login | undefined): Session => ({
    service,
    id,
    login: login ? { name: login.name, role: login.role } : null,
    needs_login: logins !== undefined,
    advice: advice ?? null,
  });
  const sessionReply = describeReply(json(sessionSchema), 'The current session');
  return [
    defineOperation({
      id: 'get-session',
      path: '/v1/session',
      summary: 'Get the current login, from a cookie or bearer token, and whether a login is required',
      withoutLogin: true,
      mayBeStale: true,
      replies: { 200: sessionReply },
      handle: async ({ headers }) => jsonReply(describeSession(logins?.known(headers))),
    }),
    defineOperation({
      id: 'post-session',
      method: 'post',
      path: '/v1/session',
      summary: 'Exchange a token for a session cookie that lasts twelve hours',
      request: [json(tokenSchema)],
      withoutLogin: true,
      mayBeStale: true,
      replies: {
        200: sessionReply,
        401: 'The token is not valid',
        404: 'This service has no logins',
        429: 'Too many failed logins from this address',
      },
      async handle(call) {
        if (!logins) throw new SecaggError('not_found', 'this service has no logins');
        const { login, cookie } = logins.begin(tokenIn(await call.body(4096)), call.headers, call.address);
        return { ...jsonReply(describeSession(login)), headers: { 'set-cookie': cookie } };
      },
    }),
    defineOperation({
      id: 'delete-session',
      method: 'delete',
      path: '/v1/session',
      summary: 'End the session on every replica, also for copies of its cookie',
      withoutLogin: true,
      mayBeStale: true,
      replies: { 204: 'The session has ended, and its cookie was deleted', 503: 'The session has not ended' },
      handle: async ({ headers }) =>
        logins ? { ...noContent, headers: { 'set-cookie': await logins.end(headers) } } : noContent,
    }),
  ];
}

/** Extracts the token from a JSON body. Throws `invalid` without echoing the body. */
function tokenIn(body: Buffer): string {
  const text = body.toString('utf8');
  checkJsonStructure(text, 'the body');
  try {
    return tokenSchema.parse(JSON.parse(text)).token;
  } catch {
    throw invalid('token', 'expected a body of the form { "token": "..." }');
  }
}
