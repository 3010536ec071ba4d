/** Builds contributions for many routers ahead of the timed section, and computes their expected sum. */
import { addNoise } from '@secagg/dp-noise';
import { verifyEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { verifyAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type OpenRound, type RewardObservation, type RoundConfig, splitSignalKey } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { layoutDimension } from '@secagg/schema/internal/layout/layout';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { unsafeSeededRandom } from '@secagg/test-support/random';

export interface Prepared {
  readonly bodies: readonly Uint8Array[];
  /** The integer sum of the vectors and their noise. */
  readonly sum: Float64Array;
}

interface Traffic {
  /** The number of requests per router. */
  readonly requests?: number;
  /** The pairs over which the requests are spread. Defaults to all pairs of the round. */
  readonly keys?: readonly string[];
  /** Whether half of each pair's requests have a score. */
  readonly hasScores?: boolean;
}

export function prepareContributions(
  view: FleetView,
  open: OpenRound,
  routers: readonly Identity[],
  traffic: Traffic = {},
): Prepared {
  const { round_time_ms } = roundConfigMessage.decode(open.announcement.body);
  const round = verifyAnnouncement(view, verifyEpoch(view, open.epoch_certificate, round_time_ms), open.announcement);
  const { layout, privacy } = round.config;
  const variance = { numerator: privacy.noise_variance_numerator, denominator: privacy.noise_variance_denominator };
  const sum = new Float64Array(round.dimension);
  const bodies = routers.map((identity, i) => {
    const vector = layout.vector ? createVector(round.config, i) : accumulateRequests(layout, traffic, i);
    const seed = `${round.config.round} ${identity.id}`;
    const noisy = vector.slice();
    // The same seed reproduces the noise, because a router samples it before using any other randomness.
    addNoise(noisy, variance, unsafeSeededRandom(seed));
    noisy.forEach((value, coordinate) => {
      sum[coordinate] += value;
    });
    return buildContribution(round, identity, vector, unsafeSeededRandom(seed), Date.now()).bytes;
  });
  return { bodies, sum };
}

/** Returns a vector that is within the round's bound, so that the router does not clip it. */
function createVector({ layout, privacy }: RoundConfig, router: number): Float64Array {
  const length = layoutDimension(layout);
  const limit = Math.floor(privacy.clip_norm / Math.sqrt(length));
  return Float64Array.from({ length }, (_, k) => ((7 * router + 11 * k) % (2 * limit)) - limit);
}

function accumulateRequests(layout: RoundConfig['layout'], traffic: Traffic, i: number): Float64Array {
  const { requests = 20, keys = layout.keys, hasScores = false } = traffic;
  const observations = Array.from({ length: requests }, (_, k): RewardObservation => {
    const { model, task } = splitSignalKey(keys[(7 * i + 11 * k) % keys.length]);
    return {
      model,
      task,
      success: (i + k) % 3 > 0,
      latency_s: ((i * k) % 50) / 10,
      cost_usd: 0.01,
      tokens: 1000 + i,
      ...(hasScores && Math.floor(k / keys.length) % 2 === 0 && { quality: 0.5 }),
    };
  });
  return accumulate(layout, observations).vector;
}
