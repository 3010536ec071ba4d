/** The view of the round that the page's URL names: its outcome, its parties, and the command that audits it. */
import { listRoundFacts } from '@secagg/conditions/round-facts';
import { type RoundProgress } from '@secagg/coordinator-api/coordinator/replies';
import { type RoundDetails } from '@secagg/coordinator-api/coordinator/round-details';
import { usePolled } from '@secagg/dashboard/api/request';
import { formatDate, formatHour } from '@secagg/dashboard/parts/format';
import { renderInlineCode } from '@secagg/dashboard/parts/inline-code.tsx';
import { Empty, Fact, Loaded, Panel } from '@secagg/dashboard/parts/panel.tsx';
import { changeView } from '@secagg/dashboard/view/current-view';
import { type JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import { FleetCommand } from './fleet-command';
import { focusLinkedRound, LINKED_ROUND_ID } from './round-link';
import { isRunning, renderOutcome, Timeline } from './round-panel';

const POLL_MS = 3000;

interface Props {
  /** The path of the cluster's routes. */
  readonly path: string;
  readonly round: number;
  readonly now: number;
}

export function LinkedRound({ path, round, now }: Props): JSX.Element {
  const details = usePolled<RoundDetails>(`${path}/rounds/${round}/details`, POLL_MS);
  const { data, problem } = details;
  const progress = usePolled<RoundProgress>(
    data && isRunning(data.phase) ? `${path}/rounds/${round}/progress` : undefined,
    POLL_MS,
  );
  // The view grows when its data arrives.
  useEffect(focusLinkedRound, [round, data === undefined]);
  const close = (
    <button type="button" class="quiet" onClick={() => changeView({ round: undefined })}>
      Close
    </button>
  );
  return (
    <div id={LINKED_ROUND_ID} tabIndex={-1}>
      <Panel id="round-details" title={`Details of round ${round}`} aside={close}>
        {problem?.code === 'no_round' ? (
          <Empty title={`This cluster has no round ${round}`}>
            The round has not started, or its record is past the retention period.
          </Empty>
        ) : (
          <Loaded from={details}>{(loaded) => <Facts round={loaded} />}</Loaded>
        )}
        {progress.data ? <Timeline round={progress.data} now={now} /> : null}
      </Panel>
    </div>
  );
}

function Facts({ round }: { round: RoundDetails }): JSX.Element {
  const { cluster, finished_at: endedAt } = round;
  return (
    <dl class="round-facts">
      <Fact name="Outcome">{renderOutcome(round)}</Fact>
      {endedAt ? <Fact name="Ended">{`${formatDate(endedAt)}, ${formatHour(endedAt)}`}</Fact> : null}
      {listRoundFacts(round).map(({ name, text }) => (
        <Fact key={name} name={name}>
          {renderInlineCode(text)}
        </Fact>
      ))}
      {round.has_transcript ? (
        <Fact name="Audit">
          This page relies on the coordinator. To audit the round yourself, run:
          <FleetCommand>{`secagg audit --cluster ${cluster} --round ${round.round}`}</FleetCommand>
        </Fact>
      ) : null}
    </dl>
  );
}
