/** The top of the page: the fleet's verdict, its latest result, and the steps that lead to a first one. */
import { type ListedRound, type Overview } from '@secagg/coordinator-api/coordinator/replies';
import { type Polled } from '@secagg/dashboard/api/request';
import { formatRelativeTime, toSentence } from '@secagg/dashboard/parts/format';
import { renderInlineCode } from '@secagg/dashboard/parts/inline-code.tsx';
import { PrivacyNotes } from '@secagg/dashboard/parts/notes.tsx';
import { Command } from '@secagg/dashboard/parts/panel.tsx';
import { type DueItem } from '@secagg/dashboard/parts/problems.tsx';
import { Verdict } from '@secagg/dashboard/parts/verdict.tsx';
import { type JSX } from 'preact';
import { FleetCommand } from './fleet-command';
import { RoundLink } from './round-link';

type Cluster = Overview['clusters'][number];

interface Props {
  readonly glance: Polled<Overview>;
  readonly leading: readonly DueItem[];
  readonly notes: readonly DueItem[];
  readonly cluster: Cluster | undefined;
  /** The round whose result is being served. */
  readonly published: ListedRound | undefined;
  readonly now: number;
}

/** Hide the next round's start time if it is closer than this. An overdue round is blocked by something else. */
const SOON_MS = 2000;

const SUMMARIES = {
  good: 'The fleet is well',
  due: 'The fleet is running but needs attention',
  bad: 'Rounds cannot run',
};

export function Headline({ glance: { data, problem }, leading, notes, cluster, published, now }: Props): JSX.Element {
  if (!data) {
    if (!problem) return <p class="loading">Loading …</p>;
    return (
      <p class="loading" role="status">
        Could not load the fleet's status: {renderInlineCode(problem.detail)} (<code>{problem.code}</code>). Retrying
        automatically.
      </p>
    );
  }
  const steps = cluster?.first_steps;
  const latest = cluster?.latest;
  // An earlier result remains in use if the latest round has no values.
  const isLatestEmpty = latest?.result?.keys === 0 && latest.round !== published?.round;
  const waiting = steps ? 'No usable result yet' : isLatestEmpty ? 'The last round published no values' : undefined;
  return (
    <Verdict words={SUMMARIES} waiting={waiting} due={leading} isAway={problem !== undefined}>
      <p class="since">
        {published ? <Publication round={published} now={now} /> : 'No round has been published yet. '}
        {isLatestEmpty ? <Publication round={latest} now={now} /> : null}
        {cluster ? describeNextRound(cluster, now) : ''}
      </p>
      {steps ? <FirstSteps steps={steps} /> : null}
      <PrivacyNotes notes={notes} />
    </Verdict>
  );
}

function describeNextRound({ next, can_succeed: canSucceed }: Cluster, now: number): string {
  if (next === null || Date.parse(next) - now <= SOON_MS) return '';
  const time = formatRelativeTime(next, now);
  return canSucceed === false
    ? `The next round is due ${time}, but it cannot succeed until this is fixed.`
    : `The next round starts ${time}.`;
}

function Publication({ round: listed, now }: { round: ListedRound; now: number }): JSX.Element | null {
  const { round, finished_at: endedAt, result, advice } = listed;
  if (!endedAt || !result) return null;
  const time = formatRelativeTime(endedAt, now);
  return (
    <>
      <RoundLink round={round}>Round {round}</RoundLink>{' '}
      {advice
        ? `ended ${time} without any values: ${advice.detail}. `
        : `was published ${time}, with ${result.participants} routers. `}
    </>
  );
}

const FirstSteps = ({ steps }: { steps: NonNullable<Cluster['first_steps']> }): JSX.Element => (
  <section class="first-steps" aria-labelledby="first-steps-title">
    <h2 id="first-steps-title">Next steps</h2>
    <ol>
      {steps.map(({ text, command, examples = [] }) => (
        <li key={text}>
          {toSentence(text)}
          {examples.map((example) => (
            <Command key={example}>{example}</Command>
          ))}
          {command ? <FleetCommand>{`secagg ${command.join(' ')}`}</FleetCommand> : null}
        </li>
      ))}
    </ol>
    <p class="note">Run commands in the directory in which you created the fleet.</p>
  </section>
);
