/** Creates the parts that advance a round after its announcement, and that store and serve its result. */
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { EvidenceRecorder } from '../rounds/misbehaviour';
import { PairHistories } from '../results/history';
import { RegressionReports } from '../results/regression-reports';
import { ProofSource, ViewSource } from '../rounds/proofs';
import { RoundLister, ServedSignals } from '../results/results';
import { RoundDriver } from '../rounds/round-driver';
import { RoundFinisher } from '../rounds/round-finisher';
import { type RuntimeState } from '../state/runtime-state';
import { type SharedParts } from './shared-parts';

export interface RoundParts {
  readonly finisher: RoundFinisher;
  readonly histories: PairHistories;
  readonly misbehaviour: EvidenceRecorder;
  readonly proofs: ProofSource;
  readonly regressions: RegressionReports;
  readonly rounds: RoundLister;
  readonly served: ServedSignals;
  readonly views: ViewSource;
  readonly driver: RoundDriver;
}

export function createRoundParts({ runtime, presence, logger, metrics, observer }: SharedParts): RoundParts {
  const misbehaviour = new EvidenceRecorder(runtime, logger, metrics.misbehaviourProven);
  const driver = new RoundDriver(runtime);
  const regressions = new RegressionReports(runtime, logger);
  const finisher = new RoundFinisher(runtime, presence, (record, round, result) => {
    regressions.refresh([record.cluster]);
    observer.roundFinished(record, round, result);
  });
  return {
    misbehaviour,
    driver,
    regressions,
    finisher,
    views: createViewSource(runtime),
    histories: new PairHistories(runtime.store),
    served: new ServedSignals(runtime, metrics),
    proofs: new ProofSource(runtime),
    rounds: new RoundLister(runtime),
  };
}

/** Caches the contributions that committee members download, until their round has finished. */
function createViewSource({ journal, store }: RuntimeState): ViewSource {
  const hasFinished = (key: string) => isFinalPhase(journal.state.rounds.get(key)?.phase ?? 'published');
  const views = new ViewSource(store, hasFinished);
  journal.onEvent((event) => {
    if ('key' in event && hasFinished(event.key)) views.forget(event.key);
  });
  return views;
}
