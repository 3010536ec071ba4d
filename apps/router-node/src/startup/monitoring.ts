/** Creates the readiness check, and collects the sources of the status and the gauges. */
import { type OpenedService } from '@secagg/host/start-service';
import { type Feature } from '@secagg/node-feature/main';
import { Gauges } from '../monitoring/gauges';
import { Readiness } from '../monitoring/readiness';
import { INGEST_SOURCES } from '../monitoring/setup-warnings';
import { VerdictGauge } from '../monitoring/verdict-gauge';
import { buildStatus, type StatusSources } from '../routes/status';
import { type Roles } from './roles';
import { type RouterParts } from './router';

export interface Monitoring extends Pick<OpenedService<unknown>, 'checkReadiness'> {
  readonly readiness: Readiness;
  readonly statusSources: StatusSources;
  /** Updates the gauges before a scrape. */
  readonly refreshGauges: () => Promise<void>;
}

export function createMonitoring(
  router: RouterParts,
  { freshness, participant, member, committee }: Roles,
  features: readonly Feature[],
): Monitoring {
  const readiness = new Readiness(router, member !== undefined, participant);
  router.tasks.ignoreOutages((error) => readiness.explains(error));
  router.tasks.onFailure(({ error }) => readiness.checkStoreAfter(error));
  const statusSources = { router, participant, readiness, member, committee, features };
  const gauges = new Gauges(router);
  const verdict = new VerdictGauge(router.metrics, router.now);
  for (const source of INGEST_SOURCES.values()) router.reports.initialiseMetrics(source);
  return {
    readiness,
    statusSources,
    async refreshGauges() {
      freshness.check();
      readiness.updateGauge();
      for (const feature of features) feature.refreshGauges?.();
      const stored = router.observations.status();
      const getStatus = () => buildStatus(statusSources, { withForecast: false, stored });
      await Promise.all([gauges.refresh(stored), verdict.refresh(getStatus)]);
    },
    checkReadiness() {
      // As with `/readyz`, a later call reports the result of this check.
      readiness.checkStoreInBackground();
      return readiness.problems();
    },
  };
}
