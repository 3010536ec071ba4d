/** Lists a service's problems, each with a title, its facts and one recommended action. */
import { type Severity } from '@secagg/conditions/condition';
import { outlineProblem, type ReportedProblem } from '@secagg/conditions/outline';
import { type Step } from '@secagg/conditions/render';
import { type JSX } from 'preact';
import { toSentence } from './format';
import { renderInlineCode } from './inline-code';
import { Command, Sign } from './panel';

/** A required action, as the coordinator or the node reports it. */
export interface DueItem extends ReportedProblem {
  readonly severity: Severity;
  /** The name of the affected cluster, if there is more than one. */
  readonly of?: string;
}

const TONES = { broken: 'bad', due: 'due', note: 'quiet' } as const;

export const DueList = ({ items }: { items: readonly DueItem[] }): JSX.Element | null =>
  items.length === 0 ? null : (
    <ul class="due">
      {/* A key without the facts leaves the alternatives open while the facts change. */}
      {items.map((item, i) => (
        <Item key={`${i} ${item.reason}`} item={item} />
      ))}
    </ul>
  );

function Item({ item }: { item: DueItem }): JSX.Element {
  const { title, facts, recommended, alternatives } = outlineProblem(item);
  return (
    <li>
      <Sign tone={TONES[item.severity]} />
      <div>
        {item.of === undefined ? null : <span class="of">{item.of}</span>}
        <strong>{title}</strong>
        <ul class="problem-facts">
          {facts.map((fact) => (
            <li key={fact}>{renderInlineCode(toSentence(fact))}</li>
          ))}
        </ul>
        <Steps steps={recommended} />
        {alternatives.length === 0 ? null : (
          <details class="alternatives">
            <summary>Other options</summary>
            <Steps steps={alternatives} />
          </details>
        )}
      </div>
    </li>
  );
}

const Steps = ({ steps }: { steps: readonly Step[] }): JSX.Element => (
  <>
    {steps.map(({ text, command }) => (
      <p key={text} class="remedy">
        {renderInlineCode(toSentence(text))}
        {command === null ? null : <Command>{command}</Command>}
      </p>
    ))}
  </>
);
