/** The dependencies of the router role. See participant.ts for how they are used. */
import { type RouterState } from '@secagg/protocol';
import { type PriorCache } from '../beliefs/prior-cache';
import { type Standing } from '../fleet/standing';
import { type Node } from '../node';
import { type Names } from '../observations/names';
import { type ObservationStore } from '../observations/observation-service';
import { type Reports } from '../observations/reports';
import { type ValueLog } from '../observations/values';
import { type RoutingService } from '../routing/routing-service';
import { type DataReleases } from '../store/data-releases';
import { type ModelsInUse } from '../setup-warnings';
import { type SignalService } from '../signals/signal-service';
import { type RouterStore } from '../store/router-store';
import { type VectorService } from './vector-service';

export interface Router extends Node {
  readonly store: RouterStore;
  readonly observations: ObservationStore;
  readonly releases: DataReleases;
  readonly standing: Standing;
  readonly values: ValueLog;
  readonly modelsInUse: ModelsInUse;
  readonly names: Names;
  readonly reports: Reports;
  readonly priors: PriorCache;
  readonly routing: RoutingService;
  readonly signals: SignalService;
  readonly vectors: VectorService;
}

/** @throws SecaggError `unavailable` until the fleet documents are known */
export function getRouterState({ store }: Pick<Router, 'store'>): RouterState {
  return store.journal.state;
}
