/** Registers prom-client's process metrics, and fills its event-loop gauges from a monitor that lets the process sleep. */
import { subscribe } from 'node:diagnostics_channel';
import { type Histogram } from 'node:perf_hooks';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { collectDefaultMetrics, Gauge, type Registry } from 'prom-client';
import { EventLoopMonitor } from './event-loop';

/** These prom-client gauges have the suffix reserved for counters. Other gauges report the same values by type. */
const MISNAMED = ['nodejs_active_handles_total', 'nodejs_active_requests_total', 'nodejs_active_resources_total'];
/** prom-client cannot disable its own monitor, so that monitor samples once a day. */
const UNUSED_PRECISION_MS = DAY_MS;
/** An idle service still receives these requests. */
const PROBE = /^\/(healthz|readyz|metrics)\b/;

const DELAYS: readonly [name: string, description: string, read: (samples: Histogram) => number][] = [
  ['min', 'minimum', (samples) => samples.min],
  ['max', 'maximum', (samples) => samples.max],
  ['mean', 'mean', (samples) => samples.mean],
  ['stddev', 'standard deviation', (samples) => samples.stddev],
  ['p50', '50th percentile', (samples) => samples.percentile(50)],
  ['p90', '90th percentile', (samples) => samples.percentile(90)],
  ['p99', '99th percentile', (samples) => samples.percentile(99)],
];

export function addProcessMetrics(registry: Registry): void {
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: UNUSED_PRECISION_MS });
  for (const name of MISNAMED) registry.removeSingleMetric(name);
  // prom-client omits the gauges on a platform that cannot monitor its event loop.
  if (registry.getSingleMetric('nodejs_eventloop_lag_seconds')) replaceDelayGauges(registry);
}

function replaceDelayGauges(registry: Registry): void {
  const monitor = new EventLoopMonitor();
  subscribe('http.server.request.start', (message) => {
    const { request } = message as { request: { url: string } };
    if (!PROBE.test(request.url)) monitor.recordActivity();
  });
  const collect = (): void => {
    monitor.flush();
    if (monitor.histogram.count === 0) return;
    for (const { gauge, read } of gauges) gauge.set(read(monitor.histogram) / 1e9);
    monitor.histogram.reset();
  };
  const gauges = DELAYS.map(([statistic, description, read], index) => {
    const name = `nodejs_eventloop_lag_${statistic}_seconds`;
    const help = `The ${description} of the recorded event loop delays.`;
    registry.removeSingleMetric(name);
    // A scrape reads the gauges in order, so the first gauge updates all of them.
    return { read, gauge: new Gauge({ name, help, registers: [registry], ...(index === 0 && { collect }) }) };
  });
}
