/**
 * The demo's malicious router. It runs as a separate process for one round, and has only its own certified key. It
 * uses the protocol library directly, because the router-node cannot be made to misbehave.
 */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { CoordinatorClient } from '@secagg/client';
import { type Forgery } from '@secagg/crypto/internal/verified-inputs/proof-system';
import { verifyEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { verifyAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type PartyId, type RoundLayout, SecaggError } from '@secagg/schema';
import { random } from '@secagg/test-support/random';

/** The first argument that makes the demo's script run a malicious router. */
export const MALICIOUS_ROUTER_COMMAND = 'malicious-router';
/** A malicious router reports this, and sends nothing, if its false vector could pass as noise. */
export const WITHIN_ALLOWANCE = 'within_allowance';

export interface Attack {
  readonly coordinatorUrl: string;
  /** The authority's public key, in hexadecimal. */
  readonly authority: string;
  readonly cluster: string;
  readonly round: number;
  readonly router: PartyId;
  readonly keyFile: string;
  /** The number of successes to subtract from each model–task pair. If there are none, the contribution is valid. */
  readonly erasedSuccesses: Readonly<Record<string, number>>;
  /** How to forge the proof, if the round requires one. */
  readonly forgery?: Forgery;
}

/** Runs a malicious router, and returns `accepted` or the error code with which the coordinator rejected it. */
export async function spawnMaliciousRouter(script: string, attack: Attack): Promise<string> {
  const args = [script, MALICIOUS_ROUTER_COMMAND, JSON.stringify(attack)];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  return stdout.trim();
}

/** Returns a vector with no requests and a negative number of successes, which no traffic can produce. */
function buildFalseVector({ keys, fields }: RoundLayout, erased: Attack['erasedSuccesses']): Float64Array {
  const vector = new Float64Array(keys.length * fields.length);
  const successes = fields.findIndex(({ name }) => name === 'successes');
  for (const [key, count] of Object.entries(erased))
    vector[keys.indexOf(key) * fields.length + successes] = -count * fields[successes].scale;
  return vector;
}

/** The body of the process that {@link spawnMaliciousRouter} starts. It returns the text to print. */
export async function runMaliciousRouter(attack: Attack): Promise<string> {
  const { cluster, router } = attack;
  const coordinator = new CoordinatorClient({ url: attack.coordinatorUrl });
  try {
    const view = verifyFleet(Buffer.from(attack.authority, 'hex'), await coordinator.fleet());
    const open = await coordinator.openRound(cluster, { after: attack.round - 1, router, waitMs: 0 });
    if (!open) return 'no_round';
    const round = verifyAnnouncement(view, verifyEpoch(view, open.epoch_certificate, Date.now()), open.announcement);
    const vector = buildFalseVector(round.config.layout, attack.erasedSuccesses);
    if (attack.forgery && round.proofs()?.acceptsNoise(vector)) return WITHIN_ALLOWANCE;
    const identity = { id: router, secretKey: readFileSync(attack.keyFile) };
    const { bytes } = buildContribution(round, identity, vector, random, Date.now(), attack.forgery);
    await coordinator.contribute(cluster, attack.round, bytes);
    return 'accepted';
  } catch (error) {
    if (error instanceof SecaggError) return error.code;
    throw error;
  } finally {
    await coordinator.close();
  }
}
