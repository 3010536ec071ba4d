/** Computes how well a member estimates a model from its own requests alone, for comparison with the fleet. */
import { getMean } from '@secagg/sandbox/statistics';
import { table } from '../publish';
import { getQuantile, getRms } from './new-fleet';
import { SUCCESS_RATE, type TrafficSource } from './uneven-traffic';

const OWN_REQUESTS = [3, 7, 30, 100, 300, 1000, 3000, 10_000];

/** RMS errors against the model's expected values for the member's workload. They describe the median pair. */
export interface OwnError {
  readonly requests: number;
  readonly success_error_points: number;
  readonly latency_error: number;
}

export interface SourceErrors {
  readonly own_errors: readonly OwnError[];
  /** The error of the fleet's success rate, including the sampling error of its requests. */
  readonly fleet_success_error_points: number | null;
  /** The same for the mean latency, if every member has the same workload. */
  readonly fleet_latency_error: number | null;
  /** The error of even an exact mean latency, if members have different workloads. Null without such models. */
  readonly mixed_workloads_latency_error: number | null;
}

type Profile = TrafficSource['profiles'][number];

const listLatencies = (profile: Profile): number[] => profile.flatMap(({ latency_s }) => latency_s ?? []);

export const getMeanLatency = (profile: Profile): number => getMean(listLatencies(profile));

/** The error of a mean of n independent requests is their standard deviation divided by the root of n. */
export function listOwnErrors(profiles: readonly Profile[]): OwnError[] {
  const variations = profiles.map((profile) => {
    const mean = getMeanLatency(profile);
    return getRms(listLatencies(profile).map((latency) => latency / mean - 1));
  });
  return OWN_REQUESTS.map((requests) => ({
    requests,
    success_error_points: 100 * Math.sqrt((SUCCESS_RATE * (1 - SUCCESS_RATE)) / requests),
    latency_error: getQuantile(variations, 0.5) / Math.sqrt(SUCCESS_RATE * requests),
  }));
}

/** Treats each task of a model as one member's workload, and compares it with an equal mix of the model's tasks. */
export function measureMixedWorkloads(profiles: readonly Profile[]): number | null {
  const errors = profiles.flatMap((profile) => {
    const means = profiles.filter(([{ model }]) => model === profile[0].model).map(getMeanLatency);
    return means.length > 1 ? Math.abs(getMean(means) / getMeanLatency(profile) - 1) : [];
  });
  return errors.length > 0 ? getQuantile(errors, 0.5) : null;
}

export function formatSourceErrors(errors: SourceErrors): string {
  const format = (value: number | null): string => (value === null ? 'none' : String(Number(value.toPrecision(2))));
  const rows = [
    ...errors.own_errors.map(
      (own) => [`${own.requests} own requests`, own.success_error_points, own.latency_error] as const,
    ),
    ['the fleet, with one workload', errors.fleet_success_error_points, errors.fleet_latency_error] as const,
    ['an exact mean of mixed workloads', null, errors.mixed_workloads_latency_error] as const,
  ];
  return table(
    ['source', 'error of success, in points', 'error of mean latency'],
    rows.map(([source, success, latency]) => [source, format(success), format(latency)]),
  );
}
