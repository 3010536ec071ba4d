/** Simulates routers that send invalid inputs to a round with verified inputs. */
import { checkOf } from '@secagg/protocol/internal/core/checks/check';
import { buildContribution } from '@secagg/protocol/internal/core/router/contribute';
import { type LocalRouter } from '@secagg/protocol/internal/local/local-router';
import { type CheckedFleet } from './checked-fleet';

/**
 * Sends a vector that claims ten times the allowed number of requests. Even attack numbers follow the prover's steps,
 * which the coordinator detects. Odd ones falsify a verifier share, which only the committee can detect.
 */
export function sendInvalid(
  { fleet, recorder, nowMs }: CheckedFleet,
  key: string,
  router: LocalRouter,
  attack: number,
): void {
  const round = router.check(fleet.coordinator.open(key), nowMs);
  const { fields, max_requests_per_router } = round.config.layout;
  const vector = new Float64Array(round.dimension);
  vector[0] = 10 * max_requests_per_router * fields[0].scale;
  const forgery = attack % 2 === 0 ? 'invalid-proof' : 'false-share';
  const { bytes } = buildContribution(round, router.identity, vector, recorder.random, nowMs, forgery);
  try {
    fleet.coordinator.contribute(key, bytes);
  } catch (error) {
    if (checkOf(error) !== 'input.proof') throw error;
  }
}
