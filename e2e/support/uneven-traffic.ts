/** Generated traffic in which routers differ in their volume, their mix of models and their outcomes. */
import { type RewardSignal } from '@secagg/schema';

export interface Request {
  readonly model: string;
  readonly success: boolean;
  readonly latency_s: number;
}

/** The first router exceeds a limit of 2,500 on `busy`, only four routers use `rare`, and only one uses `lone`. */
const MODELS = {
  busy: { counts: [5000, 2000, 900, 400, 100, 50], latencyS: 3 },
  slow: { counts: [300, 200, 1500, 600, 2200, 100], latencyS: 12 },
  rare: { counts: [1400, 200, 0, 1200, 0, 1600], latencyS: 4 },
  lone: { counts: [0, 0, 2000, 0, 0, 0], latencyS: 7 },
};
export const MODEL_NAMES = Object.keys(MODELS);
export const SHARED_MODELS = MODEL_NAMES.filter((model) => model !== 'lone');

/** Failures are fast, so the mean latency shows whether a fleet counts them. */
export function createRequests(router: number, model: string): Request[] {
  const { counts, latencyS } = MODELS[model as keyof typeof MODELS];
  // The requests above the limit are identical, so that the node's secret sample adds no error.
  if (counts[router] > 2500)
    return Array.from({ length: counts[router] }, () => ({ model, success: true, latency_s: latencyS }));
  return Array.from({ length: counts[router] }, (_, i) => {
    const success = i % 10 > router;
    return { model, success, latency_s: success ? latencyS * (0.5 + (i % 7) / 6) : 0.1 };
  });
}

export const summarise = (requests: readonly Request[]): RewardSignal => ({
  total_samples: requests.length,
  success_rate: requests.filter(({ success }) => success).length / requests.length,
  avg_latency: requests.reduce((sum, { latency_s }) => sum + latency_s, 0) / requests.length,
});
