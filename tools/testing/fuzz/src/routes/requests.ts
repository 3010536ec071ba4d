/** Generates malformed and unusual HTTP requests. */
import { type Bytes } from '@secagg/schema';
import { type UnsafeDraw } from '@secagg/test-support/random';
import { mutateMessage } from '../mutate/message';
import { JSON_BODIES, mutateJson } from '../targets/json';

export interface Route {
  readonly method: string;
  /** The path template, with parameters in braces. */
  readonly path: string;
  readonly parameters: readonly { readonly name: string; readonly in: string }[];
}

/** Plausible parameter values. Parameters that are not listed in `USUAL` are numeric. */
const NUMBERS = ['0', '1', '10'];
const USUAL: Readonly<Record<string, readonly string[]>> = {
  router: ['router-0'],
  member: ['0', 'member'],
  seen: ['00'],
  phase: ['voting'],
  measure: ['avg_latency'],
  kind: ['published', 'receipt-not-honoured', 'two-announcements'],
  model: ['m'],
  task: ['t'],
  format: ['float32', 'float64'],
  values: ['sum', 'none'],
};

/** Maps the last path segment to the message types, or `JSON_BODIES` entries, that bodies are derived from. */
export const BODIES: Readonly<Record<string, readonly string[]>> = {
  announcements: ['signed', 'round-config'],
  answers: ['answer-body'],
  consent: ['consent'],
  contributions: ['contribution-body'],
  decisions: ['decision-proof'],
  enrolments: ['enrolment-request'],
  'epoch-signatures': ['epoch-signature'],
  epochs: ['operator-request', 'signed'],
  evidence: ['evidence', 'receipt-not-honoured'],
  'exported-calls': ['exported-calls'],
  fleet: ['fleet-documents'],
  freshness: ['freshness-proof'],
  litellm: ['litellm'],
  logs: ['logs'],
  names: ['names'],
  observations: ['observations'],
  outcomes: ['signed'],
  'progress-proofs': ['progress-proof'],
  rank: ['rank'],
  reload: ['operator-request', 'signed'],
  reports: ['report', 'signed'],
  rounds: ['signed', 'operator-request'],
  scores: ['scores'],
  seats: ['seat', 'signed'],
  warnings: ['warnings'],
  session: ['session'],
  signal: ['signal'],
  signed: ['operator-request', 'signed'],
  traces: ['traces'],
  transfers: ['seed-transfer', 'signed'],
  vector: ['vector'],
  votes: ['vote-envelope'],
};

export const getLastSegment = (path: string): string => path.slice(path.lastIndexOf('/') + 1);

export interface Subjects {
  readonly cluster: string;
  readonly round: number;
  /** An operator's login token. */
  readonly token: string;
  readonly seeds: (type: string) => readonly Bytes[];
}

const VALUES = [
  '',
  '0',
  '-1',
  '1',
  '00',
  '1e3',
  '9007199254740991',
  '9007199254740992',
  '99999999999999999',
  'null',
  'nobody',
  '__proto__',
  'constructor',
  '%00',
  '%ff',
  '%',
  '%2e%2e',
  'é',
  'a'.repeat(3000),
  '0x10',
  ' 1',
  '1%0d%0aX: y',
];
const METHODS = ['GET', 'POST', 'PUT', 'DELETE', 'PATCH', 'HEAD', 'OPTIONS'];
const TYPES = [
  'application/cbor',
  'application/json',
  'application/x-ndjson',
  'text/plain',
  'multipart/form-data; boundary=x',
  'application/json; charset=utf-16',
  'application/json; charset=nonsense',
  ';;;',
  '',
];
const HEADERS = [
  'Content-Encoding: gzip',
  'Content-Encoding: br',
  'Content-Encoding: deflate',
  'Content-Encoding: nonsense',
  'Expect: 100-continue',
  'If-None-Match: "x"',
  'Idempotency-Key: a',
  'Idempotency-Key:',
  `Idempotency-Key: ${'k'.repeat(300)}`,
  'Idempotency-Key: \u00e9',
  'Accept: nothing/here',
  'X-Forwarded-For: 1.2.3.4',
  'Range: bytes=0-1',
  'Upgrade: websocket',
  'Connection: upgrade',
  'Transfer-Encoding: identity',
];

/** The raw bytes of a request, and whether the client stops sending before the request is complete. */
export interface RawRequest {
  readonly bytes: Bytes;
  readonly cut: boolean;
}

export function makeRequest(routes: readonly Route[], subjects: Subjects, draw: UnsafeDraw): RawRequest {
  const route = draw.pick(routes);
  const method = draw.chance(0.1) ? draw.pick(METHODS) : route.method;
  const types = ['POST', 'PUT'].includes(route.method) ? BODIES[getLastSegment(route.path)] : undefined;
  const body = draw.chance(types ? 0.95 : 0.1) ? generateBody(types ?? ['signed'], subjects, draw) : new Uint8Array();
  const headers = [`Host: 127.0.0.1`, 'Connection: close'];
  const isJson = types?.some((bodyType) => Object.hasOwn(JSON_BODIES, bodyType)) ?? false;
  const type = draw.chance(0.15)
    ? draw.pick(TYPES)
    : isJson
      ? draw.pick(['application/json', 'application/json', 'application/x-ndjson'])
      : 'application/cbor';
  headers.push(`Content-Type: ${type}`);
  if (draw.chance(0.8)) headers.push(`Authorization: Bearer ${subjects.token}`);
  if (draw.chance(0.15)) headers.push(draw.pick(HEADERS));
  const framing = draw.below(40);
  let sent: Bytes = body;
  if (framing === 0)
    headers.push(`Content-Length: ${draw.pick(['-1', 'abc', '1e3', '99999999999999999999', '+5', '0x10', ''])}`);
  else if (framing === 1) headers.push(`Content-Length: ${body.length + 1 + draw.below(10_000)}`);
  else if (framing === 2) headers.push(`Content-Length: ${draw.pick([2 ** 31, 2 ** 40, 600 * 2 ** 20])}`);
  else if (framing === 3) headers.push(`Content-Length: ${draw.below(body.length + 1)}`);
  else if (framing === 4) headers.push('Transfer-Encoding: chunked', `Content-Length: ${body.length}`);
  else if (framing === 5) {
    headers.push('Transfer-Encoding: chunked');
    sent = Buffer.concat([Buffer.from(`${draw.pick(['zz', 'ffffffff', '-1', String(body.length)])}\r\n`), body]);
  } else if (framing < 10) {
    headers.push('Transfer-Encoding: chunked');
    sent = Buffer.concat([
      Buffer.from(`${body.length.toString(16)}\r\n`),
      body,
      Buffer.from(body.length > 0 ? '\r\n0\r\n\r\n' : '\r\n'),
    ]);
  } else if (body.length > 0 || method !== 'GET') headers.push(`Content-Length: ${body.length}`);
  const head = `${method} ${generateTarget(route, subjects, draw)} HTTP/1.1\r\n${headers.join('\r\n')}\r\n\r\n`;
  const bytes = Buffer.concat([Buffer.from(head, 'latin1'), sent]);
  const cut = draw.chance(0.03);
  return {
    bytes: cut ? bytes.subarray(0, draw.below(bytes.length)) : bytes,
    cut: cut || framing <= 2 || framing === 5,
  };
}

function generateTarget(route: Route, { cluster, round }: Subjects, draw: UnsafeDraw): string {
  const known: Readonly<Record<string, readonly string[]>> = { ...USUAL, cluster: [cluster], round: [String(round)] };
  const value = (name: string, strange: number): string =>
    draw.pick(draw.chance(strange) ? VALUES : (known[name] ?? NUMBERS));
  let path = route.path.replace(/\{(\w+)\}/g, (_, name: string) => value(name, 0.1));
  if (draw.chance(0.05))
    path += draw.pick([
      '/',
      '//',
      '/..',
      '/%2e%2e',
      '/x',
      ';a=b',
      '?',
      '?=&&=',
      '?%',
      `?${'a=b&'.repeat(2000)}`,
      '#x',
      '\\',
    ]);
  const parameters = route.parameters.filter((parameter) => parameter.in === 'query');
  // Disable long polling, which has its own tests.
  const query = parameters.flatMap(({ name }) =>
    name === 'wait_ms' ? 'wait_ms=0' : draw.chance(0.85) ? `${name}=${value(name, 0.25)}` : [],
  );
  if (draw.chance(0.05))
    query.push(draw.pick(['a[b]=c', 'member[]=1', 'limit=1&limit=2', '__proto__[x]=1', 'wait_ms=0&wait_ms=1']));
  if (query.length > 0) path += `${path.includes('?') ? '&' : '?'}${query.join('&')}`;
  return path.replaceAll(' ', '%20');
}

function generateBody(types: readonly string[], subjects: Subjects, draw: UnsafeDraw): Bytes {
  if (draw.chance(0.003)) return new Uint8Array(draw.pick([5, 18, 34]) * 2 ** 20);
  const type = draw.pick(types);
  if (Object.hasOwn(JSON_BODIES, type)) {
    const row = mutateJson(JSON_BODIES[type](subjects), draw);
    const text = Buffer.from(row).toString('utf8');
    const many = draw.pick([`[${text}]`, `[${text},${text}]`, `${text}\n${text}`, text, text]);
    return draw.chance(0.2) ? new TextEncoder().encode(many) : row;
  }
  const seeds = subjects.seeds(type);
  return draw.chance(0.05) ? draw.pick(seeds) : mutateMessage(draw.pick(seeds), draw, seeds);
}
