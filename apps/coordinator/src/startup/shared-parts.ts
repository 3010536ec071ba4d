/** Creates the state and the reporting that every subsystem of the coordinator uses. */
import { type ServiceContext } from '@secagg/host/start-service';
import { type CoordinatorMetrics, createMetrics } from '@secagg/metrics';
import { type Config } from '../config';
import { Contacts } from '../fleet/contacts';
import { JoiningPeriod } from '../fleet/joining';
import { MemberLiveness } from '../fleet/member-liveness';
import { RouterActivity } from '../fleet/router-activity';
import { WaitingRouters } from '../fleet/waiting-routers';
import { type LoadedState } from './load-state';
import { attachLogsAndMetrics } from '../monitoring/logs-and-metrics';
import { type LiveClusters } from '../planning/clusters';
import { UnstoredRounds } from '../rounds/unstored-rounds';

/** Records which routers and committee members have polled recently. */
interface Presence {
  readonly waiting: WaitingRouters;
  readonly routerActivity: RouterActivity;
  readonly memberLiveness: MemberLiveness;
  readonly contacts: Contacts;
}

export interface SharedParts extends LoadedState, Pick<ServiceContext<Config>, 'config' | 'logger' | 'environment'> {
  readonly clusters: LiveClusters;
  readonly presence: Presence;
  readonly joining: JoiningPeriod;
  readonly unstored: UnstoredRounds;
  readonly metrics: CoordinatorMetrics;
  /** Reports events and failures to the log and the metrics. */
  readonly observer: ReturnType<typeof attachLogsAndMetrics>;
  /** Aborts as soon as the HTTP servers begin to stop. */
  readonly closing: AbortController;
}

export function createSharedParts(
  { config, logger, environment, ownsProcess }: ServiceContext<Config>,
  state: LoadedState,
  clusters: LiveClusters,
): SharedParts {
  const { runtime } = state;
  const presence = createPresence(runtime.now());
  const joining = new JoiningPeriod(() => runtime.journal.state.latestRound.size > 0);
  const metrics = createMetrics({ app: 'coordinator', processMetrics: ownsProcess });
  const countActiveRouters = (cluster: string) => presence.routerActivity.countActive(runtime.now(), cluster);
  const observer = attachLogsAndMetrics(runtime, metrics, logger, joining, countActiveRouters);
  const unstored = new UnstoredRounds(runtime, logger);
  const closing = new AbortController();
  return { ...state, config, logger, environment, clusters, presence, joining, unstored, metrics, observer, closing };
}

function createPresence(nowMs: number): Presence {
  const waiting = new WaitingRouters();
  const routerActivity = new RouterActivity();
  const memberLiveness = new MemberLiveness(nowMs);
  const contacts = new Contacts(routerActivity, waiting, memberLiveness);
  return { waiting, routerActivity, memberLiveness, contacts };
}
