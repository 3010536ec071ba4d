/** A malicious router for `owners-fleet.mjs`. It needs internal code, so it is bundled from the workspace's sources. */
import { randomBytes } from 'node:crypto';
import { parseRouterKeys } from '@secagg/protocol';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { toEncryptedContribution } from '@secagg/protocol/internal/local/contribution-json';
import { signRequest } from '@secagg/protocol/internal/local/signed-requests';

export function forgeContribution(savedKeys: string, open: Uint8Array, nowMs: number) {
  const { party } = parseRouterKeys(savedKeys);
  const round = party.check(open, nowMs);
  const vector = new Float64Array(round.dimension).fill(2 ** 35);
  const { bytes } = buildContribution(round, party.identity, vector, randomBytes, nowMs, 'invalid-proof');
  return toEncryptedContribution(bytes);
}

export const signAsRouter = (savedKeys: string, request: Parameters<typeof signRequest>[1], nowMs: number): object =>
  signRequest(parseRouterKeys(savedKeys), request, nowMs);
