/** The log message of each journal event. */
import { type CoordinatorEvent } from '@secagg/protocol/internal/core/coordinator/state';

/** Contributions are not logged, because a busy round receives hundreds of them per second. */
type LoggedEventType = Exclude<CoordinatorEvent['type'], 'contribution-accepted'>;

export const EVENT_MESSAGES: Readonly<Record<LoggedEventType, string>> = {
  'enrolment-asked': 'a node requested a certificate',
  'fleet-updated': 'fleet documents accepted',
  'freshness-taken': 'freshness statement accepted',
  restored: 'round and epoch numbers advanced after a loss of state',
  'epoch-started': 'epoch setup started',
  'seat-taken': 'a candidate accepted a seat',
  'epoch-proposed': 'committee selected',
  'epoch-signed': 'a committee member signed the epoch',
  'epochs-released': 'inactive epochs removed from memory',
  'round-announced': 'round started',
  'contributions-listed': 'contributions recorded in the journal',
  'round-closed': 'round closed to contributions',
  'report-received': 'a committee member reported its checks',
  'round-proposed': 'contributions proposed to the committee',
  'abort-proposed': 'aborting the round',
  'vote-received': 'a committee member voted',
  'transfer-received': 'a committee member transferred its pieces',
  'answer-received': 'a committee member sent its answer',
  'presence-opened': 'checked which pairs or measures have enough routers',
  'round-published': 'result published',
  'outcome-attested': 'a committee member attested the outcome',
  'round-undecided': 'the committee reached no decision',
  'round-released': 'finished round removed from memory',
  'misbehaviour-proven': 'evidence of misbehaviour recorded',
};
