/** Settings that limit the HTTP interface: concurrency, per-client rates and timeouts. */
import { count } from '@secagg/host/settings/setting';
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';
import * as z from 'zod';

const MIB = 1024 * 1024;

const fields = {
  connections: count(1, 1_000_000)
    .default(20_000)
    .describe('Maximum number of open connections. Each polling node holds one.'),
  requestsAtWork: count(1, 100_000)
    .default(256)
    .describe(
      'Maximum number of requests queued or being processed. Requests from operators and committee members are ' +
        'always admitted.',
    ),
  bodyBytes: count(MIB, 16_384 * MIB)
    .default(64 * MIB)
    .describe('Maximum total size of the request bodies being read or processed, after decompression.'),
  replyBytes: count(MIB, 16_384 * MIB)
    .default(256 * MIB)
    .describe('Maximum total size of the responses that clients have not read yet. A larger response is sent alone.'),
  waits: count(1, 1_000_000).default(20_000).describe('Maximum number of concurrent long polls.'),
  waitsPerAddress: count(1, 1_000_000).default(10_000).describe('Maximum number of concurrent long polls per address.'),
  waitsPerRouter: count(1, 10_000)
    .default(8)
    .describe('Maximum number of concurrent long polls per claimed router id.'),
  perAddressPerSecond: count(1, 1_000_000)
    .default(2000)
    .describe('Sustained requests per second allowed from one address. IPv6 clients are grouped by /64.'),
  perAddressBurst: count(1, 10_000_000).default(10_000).describe('Maximum burst of requests from one address.'),
  perRouterPerSecond: count(1, 1_000_000)
    .default(50)
    .describe('Sustained requests per second allowed for one claimed router id from one address.'),
  perRouterBurst: count(1, 10_000_000)
    .default(500)
    .describe('Maximum burst of requests for one claimed router id from one address.'),
  rememberedCallers: count(1, 10_000_000)
    .default(50_000)
    .describe('Maximum number of addresses, and of router ids, that the rate limiters track.'),
  trustedProxies: count(0, 10)
    .default(0)
    .describe('Number of trusted proxies in front of the service. Each must append its client to X-Forwarded-For.'),
  retryAfterMostMs: count(1000, HOUR_MS).default(120_000).describe('Maximum retry delay to give a rejected client.'),
  keepAliveMs: count(1000, DAY_MS)
    .default(620_000)
    .describe("How long an idle connection stays open. Set it higher than your proxy's idle timeout."),
  headersTimeoutMs: count(100, 600_000).default(10_000).describe("Timeout for reading a request's headers."),
  bodyGraceMs: count(100, 600_000)
    .default(10_000)
    .describe(
      'Base timeout for reading a request body. The deadline is this value plus the body size divided by ' +
        'bodyBytesPerSecond.',
    ),
  bodyBytesPerSecond: count(1, 1024 * MIB)
    .default(32 * 1024)
    .describe('Minimum rate at which a client must send a body or read a response, in bytes per second.'),
  requestTimeoutMs: count(100, 600_000)
    .default(30_000)
    .describe('Timeout for producing a response, excluding the wait of a long poll.'),
};

type Fields = typeof fields;
export type Limits = { readonly [Name in keyof Fields]: z.output<Fields[Name]> };

/** @param defaults The service's overrides for the default limits. */
export function limitsSchema(defaults: Partial<Limits> = {}) {
  const changed = Object.entries(defaults).map(([name, value]) => [name, fields[name as keyof Limits].default(value)]);
  return z.strictObject({ ...fields, ...(Object.fromEntries(changed) as Partial<Fields>) }).prefault({});
}
