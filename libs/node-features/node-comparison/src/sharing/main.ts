/** Shared comparisons on the node's main thread. The core draws them, and this feature only calls the models. */
import { exitCodes, HostFault } from '@secagg/host/faults';
import { settingName } from '@secagg/host/settings/setting';
import { type Feature, type FeatureHost } from '@secagg/node-feature/main';
import { type DrawSettings, toDrawRules } from '@secagg/node-feature/pair-draw/draw';
import { openGateway, readGatewayKey } from '../open-gateway';
import { type ComparisonSettings, isEnabled, isSharing } from '../settings';
import { SharingService } from './sharing-service';
import { describeSharing, listSharingWarnings, type SharingFacts } from './status';
import { type SharingCounts, type SharingJobs, type SharingSummary } from './worker';

/** @throws HostFault if the key file or the price file is unusable, or if private tests use the same key */
export function startSharing(
  host: FeatureHost<ComparisonSettings & DrawSettings, SharingJobs>,
): Feature<SharingSummary> {
  const { config, aliases } = host;
  const rules = toDrawRules(config, (model) => aliases.model(model));
  if (!rules || !isSharing(config)) return { routes: [] };

  const options = {
    key: readSharingKey(config),
    createCallTag: host.createCallTag,
    isolatesCalls: true,
    dropsParameters: true,
  };
  const service = new SharingService({ ...host, config }, openGateway(config, config.shareModels, options));
  const getFacts = (counts: SharingCounts): SharingFacts => ({
    counts,
    rules,
    judge: aliases.model(config.compareJudge),
    priceProblem: service.priceProblem,
    nowMs: host.now(),
  });
  host.warnings.addDetector(() => (service.counts ? listSharingWarnings(getFacts(service.counts)) : []));
  return {
    routes: [],
    loops: [(signal) => service.run(signal)],
    onReports: (summary) => service.add(summary),
    getStatus: () => (service.counts ? { shared_comparisons: describeSharing(getFacts(service.counts)) } : {}),
  };
}

function readSharingKey(config: ComparisonSettings): string {
  const key = readGatewayKey(config, config.shareKeyFile === undefined ? 'compareKeyFile' : 'shareKeyFile');
  if (isEnabled(config) && key === readGatewayKey(config, 'compareKeyFile'))
    throw new HostFault(
      exitCodes.config,
      `${settingName('shareKeyFile')} contains the key of the private tests, which could exhaust it; create a second key`,
    );
  return key;
}
