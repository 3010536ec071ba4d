/** A one-sentence health summary, followed by the required actions. */
import { getVerdict, type Severity } from '@secagg/conditions';
import { type ComponentChildren } from 'preact';
import { renderInlineCode } from './inline-code';
import { Command, Sign } from './panel';

/** A required action, as the coordinator or the node reports it. */
export interface DueItem {
  readonly reason: string;
  readonly severity: Severity;
  readonly detail: string;
  readonly action: string;
  readonly command?: string | null;
  /** The name of the affected cluster, if there is more than one. */
  readonly of?: string;
}

const tones = { broken: 'bad', due: 'due', note: 'quiet' } as const;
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

export const DueList = ({ items }: { items: readonly DueItem[] }) =>
  items.length === 0 ? null : (
    <ul class="due">
      {items.map((item) => (
        <Item key={`${item.of} ${item.detail}`} {...item} />
      ))}
    </ul>
  );

const Item = ({ severity, detail, action, command, of }: DueItem) => (
  <li>
    <Sign tone={tones[severity]} />
    <div>
      {of === undefined ? null : <span class="of">{of}</span>}
      <strong>{renderInlineCode(toSentence(detail))}</strong> {renderInlineCode(toSentence(action))}
      {command === undefined || command === null ? null : <Command>{command}</Command>}
    </div>
  </li>
);

/** Capitalises a message from the service and adds a full stop if needed. */
export const toSentence = (text: string): string =>
  `${text.charAt(0).toUpperCase()}${text.slice(1)}${/[.!?]$/.test(text) ? '' : '.'}`;
