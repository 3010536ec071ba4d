import { type Condition } from '@secagg/conditions';
import { type Logins } from '@secagg/http';
import { type CoordinatorMetrics } from '@secagg/metrics';
import { type ReadAccess } from './access/read-access';
import { type ReplayCutoff } from './access/replay-cutoff';
import { type Config } from './config';
import { type Contacts } from './fleet/contacts';
import { type MemberLiveness } from './fleet/member-liveness';
import { type EvidenceRecorder } from './rounds/misbehaviour';
import { type Readiness } from './monitoring/readiness';
import { type RouterActivity } from './fleet/router-activity';
import { type WaitingRouters } from './fleet/waiting-routers';
import { type PairHistories } from './results/history';
import { type RegressionReports } from './results/regression-reports';
import { type SiteCertificate } from './monitoring/site-certificate';
import { type LiveClusters } from './planning/clusters';
import { type ProofSource, type ViewSource } from './rounds/proofs';
import { type RoundLister, type ServedSignals } from './results/results';
import { type RoundFinisher } from './rounds/round-finisher';
import { type UnstoredRounds } from './rounds/unstored-rounds';
import { type RoundTriggers } from './schedule/start-rounds';

/** The services that operations use in addition to the runtime state. */
export interface RouteParts {
  readonly readiness: Readiness;
  readonly siteCertificate: SiteCertificate;
  readonly listStorageConditions: () => Condition[];
  readonly clusters: LiveClusters;
  readonly waiting: WaitingRouters;
  readonly triggers: RoundTriggers;
  readonly memberLiveness: MemberLiveness;
  readonly contacts: Contacts;
  readonly rounds: RoundLister;
  readonly regressions: RegressionReports;
  readonly histories: PairHistories;
  readonly served: ServedSignals;
  readonly routerActivity: RouterActivity;
  /** The configuration at startup. Use `clusters` for the current clusters. */
  readonly config: Omit<Config, 'clusters'>;
  readonly views: ViewSource;
  readonly finisher: RoundFinisher;
  readonly unstored: UnstoredRounds;
  readonly proofs: ProofSource;
  /** Reloads the clusters from the configuration. Throws ConfigError. */
  readonly reload: () => Promise<void>;
  readonly misbehaviour: EvidenceRecorder;
  readonly metrics: CoordinatorMetrics;
  readonly refreshGauges: () => void;
  readonly logins: Logins;
  readonly access: ReadAccess;
  readonly replayCutoff: ReplayCutoff;
  /** The directory that contains the built dashboard. */
  readonly page: URL | undefined;
}
