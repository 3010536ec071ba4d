import { Counter, Gauge, Histogram, type Metric, Registry } from 'prom-client';
import { type ApplicationRegistry, shareMetrics } from './share-metrics';

export interface MetricDescription {
  readonly name: string;
  readonly kind: string;
  readonly labels: readonly string[];
  readonly help: string;
}

/** Fields of a prom-client metric that its type declarations omit. */
interface Known {
  readonly name: string;
  readonly help: string;
  readonly type: string;
  readonly labelNames: readonly string[];
}

/** Creates metrics in a private registry, so that two services in one process do not share metrics. */
export class Instruments {
  readonly registry = new Registry();
  private readonly registers = [this.registry];
  private readonly clusterInitialisers: ((cluster: string) => void)[] = [];
  private readonly clusters = new Set<string>();
  /** Runs before each scrape, of this registry or of one that shares its metrics. */
  updateGauges: () => void = () => undefined;

  gauge<Label extends string>(name: string, help: string, labelNames: Label[] = []): Gauge<Label> {
    return new Gauge({ name, help, labelNames, registers: this.registers });
  }

  counter<Label extends string>(name: string, help: string, labelNames: Label[] = []): Counter<Label> {
    return new Counter({ name, help, labelNames, registers: this.registers });
  }

  /** Creates a counter that starts at zero for every known cluster. Otherwise a rate would miss the first event. */
  clusterCounter(name: string, help: string): Counter<'cluster'> {
    const counter = this.counter(name, help, ['cluster']);
    this.clusterInitialisers.push((cluster) => counter.inc({ cluster }, 0));
    return counter;
  }

  /** Creates a histogram that starts at zero for every known cluster, and returns a function that records a value. */
  clusterHistogram(name: string, help: string, buckets: number[]): (cluster: string, value: number) => void {
    const histogram = this.histogram(name, help, buckets, ['cluster']);
    this.clusterInitialisers.push((cluster) => histogram.zero({ cluster }));
    return (cluster, value) => {
      // Opening the cluster later would erase this value.
      this.openClusters([cluster]);
      histogram.observe({ cluster }, value);
    };
  }

  openClusters(clusters: Iterable<string>): void {
    for (const cluster of clusters) {
      if (this.clusters.has(cluster)) continue;
      this.clusters.add(cluster);
      for (const initialise of this.clusterInitialisers) initialise(cluster);
    }
  }

  histogram<Label extends string>(
    name: string,
    help: string,
    buckets: number[],
    labelNames: Label[] = [],
  ): Histogram<Label> {
    return new Histogram({ name, help, buckets, labelNames, registers: this.registers });
  }

  /** Adds the metrics to an application's registry, except the process metrics. See {@link shareMetrics}. */
  share(registry: ApplicationRegistry, refresh?: () => unknown): () => void {
    const names = this.describe().flatMap(({ name }) => (/^(process|nodejs)_/.test(name) ? [] : [name]));
    const metrics = new Map(names.map((name) => [name, this.registry.getSingleMetric(name) as Metric]));
    return shareMetrics(metrics, registry, () => {
      this.updateGauges();
      return refresh?.();
    });
  }

  describe(): MetricDescription[] {
    return (this.registry.getMetricsAsArray() as unknown as Known[]).map(({ name, type, labelNames, help }) => ({
      name,
      kind: type,
      labels: labelNames,
      help,
    }));
  }
}
