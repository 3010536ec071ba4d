/** Shows the steps of the latest round: which are complete, which parties are pending, and what failed. */
import {
  type ListedRound,
  type Overview,
  type RoundList,
  type RoundProgress,
  type RoundStep,
} from '@secagg/coordinator-api/coordinator/replies';
import { type Polled } from '@secagg/dashboard/api/request';
import { formatTime, formatCountdown } from '@secagg/dashboard/parts/format';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { formatOmitted } from '@secagg/schema/internal/short-list';
import { type VNode } from 'preact';
import { Empty, Loaded, Panel, Sign, Status, type Tone } from '@secagg/dashboard/parts/panel.tsx';
import { FleetCommand } from './fleet-command';
import { RoundLink } from './round-link';

interface Props {
  readonly progress: Polled<RoundProgress>;
  readonly rounds: Polled<RoundList>;
  readonly cluster: Overview['clusters'][number] | undefined;
  readonly now: number;
}

/**
 * Shows the command that starts a round. The page never handles an operator's key, because its code is served by the
 * untrusted coordinator.
 */
const StartRound = ({ cluster }: Pick<Props, 'cluster'>) =>
  // If no round is scheduled, a note has this command. Before the first result, the headline's steps come first.
  cluster?.next && cluster.can_start !== false && !cluster.first_steps ? (
    <div class="note">
      To start a round now, run this command on the machine that has your operator key:
      <FleetCommand>{`secagg round start --cluster ${cluster.cluster}`}</FleetCommand>
    </div>
  ) : null;

export function RoundPanel({ rounds, progress, cluster, now }: Props) {
  const latest = rounds.data?.rounds[0];
  if (!latest)
    return (
      <Panel id="round" title="Round">
        <Loaded from={rounds}>
          {() => (
            <Empty title="No rounds yet">
              {cluster
                ? `${cluster.waiting ?? 0} of ${cluster.routers} routers are waiting. A round needs ${cluster.needed}${cluster.can_succeed === false ? ', and cannot succeed until the problems above are fixed' : ''}.`
                : null}
            </Empty>
          )}
        </Loaded>
        <StartRound cluster={cluster} />
      </Panel>
    );
  return (
    <Panel id="round" title={`Round ${latest.round}`} aside={renderOutcome(latest)}>
      {latest.has_progress ? (
        <Loaded from={progress}>{(round) => <Timeline round={round} now={now} />}</Loaded>
      ) : (
        <Empty title={`Round ${latest.round} has finished`} />
      )}
      <p class="note">
        <RoundLink round={latest.round}>Open round {latest.round}</RoundLink> to see its routers, and who verified it.
      </p>
      {isRunning(latest.phase) ? null : <StartRound cluster={cluster} />}
    </Panel>
  );
}

const titles: Record<RoundStep['step'], string> = {
  contributions: 'Routers contribute',
  reports: 'Committee checks',
  votes: 'Committee votes',
  answers: 'Committee decrypts the sum',
  audits: 'Members recompute the result',
};

const tones: Record<RoundStep['state'], Tone> = {
  pending: 'quiet',
  running: 'busy',
  done: 'good',
  failed: 'bad',
  skipped: 'quiet',
};

export const Timeline = ({ round, now }: { round: RoundProgress; now: number }) => (
  <>
    <p class="round-times">
      Announced {formatTime(round.announced_at)}
      {round.phase === 'collecting' ? (
        <>
          , closes in <strong class="countdown">{formatCountdown(Date.parse(round.deadline) - now)}</strong>
        </>
      ) : null}
    </p>
    <ol class="timeline">
      {round.steps.map((step) => (
        <Step key={step.step} {...step} />
      ))}
    </ol>
  </>
);

function Step({ step, state, count, needed, started_at, ended_at, parties, more }: RoundStep) {
  const notDone = parties.filter((party) => party.state !== 'done');
  const took = started_at && ended_at ? formatDuration(Date.parse(ended_at) - Date.parse(started_at), 'elapsed') : '';
  const isShown = state !== 'pending' && state !== 'skipped';
  return (
    <li class={state}>
      <Sign tone={tones[state]} />
      <div class="step">
        <span class="step-title">{titles[step]}</span>
        <span class="step-count">
          {isShown ? `${count} (${needed} needed)` : state === 'skipped' ? 'skipped' : 'pending'}
        </span>
        <span class="step-took">{took}</span>
      </div>
      {state === 'running' && count < parties.length + more ? (
        <progress value={count} max={Math.max(needed, count, 1)} aria-label={titles[step]} />
      ) : null}
      {notDone.length > 0 ? <Parties parties={notDone} more={more} /> : null}
    </li>
  );
}

const partyLabels = { wrong: 'signed false data:', missing: 'no response from', waiting: 'waiting for' };

function Parties({ parties, more }: Pick<RoundStep, 'parties' | 'more'>) {
  return (
    <ul class="parties">
      {Object.entries(partyLabels).flatMap(([state, label]) => {
        const names = parties.filter((party) => party.state === state).map(({ party }) => party);
        if (names.length === 0) return [];
        const shown = names.slice(0, 8);
        const others = names.length - shown.length + more;
        return [
          <li key={state} class={state}>
            {label} {shown.join(', ')}
            {formatOmitted(others)}
          </li>,
        ];
      })}
    </ul>
  );
}

const phases: Readonly<Record<string, VNode>> = {
  collecting: <Status tone="busy">Collecting</Status>,
  checking: <Status tone="busy">Checking</Status>,
  voting: <Status tone="busy">Voting</Status>,
  aborting: <Status tone="due">Aborting</Status>,
  answering: <Status tone="busy">Decrypting the sum</Status>,
  published: <Status tone="good">Published</Status>,
  aborted: <Status tone="due">Aborted</Status>,
  undecided: <Status tone="bad">Undecided</Status>,
};

export const isRunning = (phase: string): boolean => !isFinalPhase(phase);

const renderPhase = (phase: string): VNode => phases[phase] ?? <Status tone="quiet">{phase}</Status>;

export function renderOutcome({ phase, result }: Pick<ListedRound, 'phase' | 'result'>): VNode {
  if (result?.implausible) return <Status tone="bad">Implausible</Status>;
  if (result?.keys === 0) return <Status tone="due">All withheld</Status>;
  return renderPhase(phase);
}
