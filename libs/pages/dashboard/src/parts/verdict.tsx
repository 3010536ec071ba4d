/** A one-sentence health summary, followed by the required actions. */
import { getVerdict } from '@secagg/conditions/verdict';
import { type ComponentChildren } from 'preact';
import { Sign } from './panel';
import { type DueItem, DueList } from './problems';

const verdictTones = { broken: 'bad', degraded: 'due', well: 'good' } as const;

interface Props {
  /** The summary text for each state. */
  readonly words: { readonly good: string; readonly due: string; readonly bad: string };
  /** Replaces the good news if nothing is wrong, but the service has no result to show or may lack its input. */
  readonly waiting?: string | undefined;
  readonly due: readonly DueItem[];
  /** True if the service has stopped responding, so that the page shows its last known state. */
  readonly isAway: boolean;
  /** A summary of the latest and next events. */
  readonly children: ComponentChildren;
}

export function Verdict({ words, waiting, due, isAway, children }: Props) {
  const tone = isAway ? 'bad' : verdictTones[getVerdict(due)];
  const [shown, text] = tone === 'good' && waiting ? (['quiet', waiting] as const) : [tone, words[tone]];
  return (
    <section class="headline" aria-label="At a glance">
      <p class={`verdict ${shown}`} role="status">
        <Sign tone={shown} />
        {isAway ? 'Not responding: showing the last known state' : text}
      </p>
      <DueList items={due} />
      {children}
    </section>
  );
}
