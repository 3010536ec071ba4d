/** The comparison feature on the node's main thread: it tests other models on logged requests, and recommends one. */
import { recommendationsSchema } from '@secagg/comparison/report-schema';
import { describeReply, json } from '@secagg/http/content';
import { defineOperation, jsonReply, type Operation } from '@secagg/http/operation';
import { type Feature } from '@secagg/node-feature/main';
import { type ComparisonHost, ComparisonService, type RegressionSource } from './comparison-service';
import { openGateway, readGatewayKey } from './open-gateway';
import { buildReport, DISABLED_REPORT, listWarnings } from './report';
import { isEnabled } from './settings';
import { type LoggedCall } from './worker';

export interface ComparisonFeature extends Feature<readonly LoggedCall[] | undefined> {
  /** Returns the model that is recommended instead of `model`. This is private state, which no round may depend on. */
  readonly findRecommended: (model: string) => string | undefined;
}

/** @throws HostFault if the key file or the price file is unusable */
export function startComparison(host: ComparisonHost, getRegressions: RegressionSource): ComparisonFeature {
  const { config, metrics } = host;
  if (!isEnabled(config)) return { routes: [getRecommendations(undefined)], findRecommended: () => undefined };

  const key = readGatewayKey(config, 'compareKeyFile');
  const gateway = openGateway(config, config.compareCandidates, { key, createCallTag: host.createCallTag });
  let service: ComparisonService | undefined;
  const loaded = host.jobs
    .loadState()
    .then((saved) => (service = new ComparisonService({ ...host, config }, gateway, saved)));
  // The loop reports a failure to load.
  const settled = loaded.catch(() => undefined);
  host.warnings.addDetector(() => (service ? listWarnings(service) : []));
  return {
    routes: [getRecommendations(loaded)],
    loops: [async (signal) => (await loaded).run(signal, getRegressions)],
    onReports: (calls = []) => void settled.then(() => service?.addCalls(calls)),
    getStatus: () => (service ? { comparisons: buildReport(service) } : {}),
    refreshGauges: () =>
      service && metrics.comparisonState({ ...buildReport(service), outcomes: service.tester.outcomes }),
    findRecommended: (model) =>
      service?.advisor.listEvaluations().find(({ baseline }) => baseline === model)?.recommended,
  };
}

const getRecommendations = (service: Promise<ComparisonService> | undefined): Operation =>
  defineOperation({
    id: 'get-recommendations',
    method: 'get',
    path: '/v1/recommendations',
    summary: 'Reports whether a cheaper model proved better in background comparisons, with the evidence and its cost',
    replies: {
      200: describeReply(json(recommendationsSchema), 'One answer for each model with at least 5% of the bill'),
    },
    handle: async () => jsonReply(service ? buildReport(await service) : DISABLED_REPORT),
  });
