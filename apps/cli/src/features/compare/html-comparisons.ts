/** Lists every comparison in the HTML report. The filter uses only CSS, because the report runs no script. */
import { formatRequest } from '@secagg/comparison/chat';
import { escapeHtml } from '@secagg/comparison/plot';
import { type Recommendation } from '@secagg/comparison/report-schema';
import { type Outcome } from '@secagg/comparison/tally';
import { type Example } from './replay';

const MAX_TEXT_LENGTH = 8000;
const MIN_TEXT_LENGTH = 200;
/** With many comparisons, texts are shortened further, so that a browser can still open the report. */
const MAX_TOTAL_LENGTH = 12_000_000;

const OUTCOME_LABELS: Record<Outcome, string> = {
  win: 'Win',
  loss: 'Loss',
  failure: 'Error',
  contradiction: 'Contradiction',
  unconfirmed: 'Unconfirmed',
  tie: 'Tie',
};

export const FILTER_STYLE = Object.keys(OUTCOME_LABELS)
  .map(
    (kind) =>
      `main:has([value=${kind}]:checked) :is(details:not(.${kind}), section:not(:has(.${kind}))) { display: none }`,
  )
  .join('\n');

export const element = (name: string, text: string | number): string =>
  `<${name}>${escapeHtml(String(text))}</${name}>`;

function renderText(title: string, text: string, maxLength: number): string {
  const half = Math.floor(maxLength / 2);
  const omitted = text.length - 2 * half;
  const shown = omitted > 0 ? `${text.slice(0, half)}\n[${omitted} characters omitted]\n${text.slice(-half)}` : text;
  return `<div>${element('h4', title)}${element('pre', shown || '(no usable answer)')}</div>`;
}

function explainUnjudged({ challenger, error, isForfeit }: Example, baseline: string): string {
  if (error !== undefined) return `${challenger} failed: ${error}.`;
  return isForfeit ? `${baseline} returned invalid JSON.` : 'The answers are identical.';
}

function renderComparison(example: Example, baseline: string, maxLength: number, isOpen: boolean): string {
  const { prompt, challenger, outcome } = example;
  const verdicts = example.verdicts.map(({ preference, isChallengerFirst, reason }) => {
    const choice = preference === 'tie' ? 'called a tie' : `preferred ${{ baseline, challenger }[preference]}`;
    return element(
      'li',
      `With ${isChallengerFirst ? challenger : baseline} as answer A, the judge ${choice}. ${reason}`,
    );
  });
  const lastMessage = formatRequest({ messages: prompt.request.messages.slice(-1) }).slice(0, 100);
  return `<details class="${outcome}"${isOpen ? ' open' : ''}>
<summary>${element('strong', OUTCOME_LABELS[outcome])} · ${escapeHtml(lastMessage)}</summary>
${renderText('Prompt', formatRequest(prompt.request), maxLength)}
<div class="columns">${renderText(baseline, example.baselineText, maxLength)}
${renderText(challenger, example.challengerText, maxLength)}</div>
<ul>${verdicts.join('') || element('li', explainUnjudged(example, baseline))}</ul></details>`;
}

function renderFilter(examples: readonly Example[]): string {
  const choices = Object.entries({ all: 'All', ...OUTCOME_LABELS }).map(([kind, label]) => {
    const { length } = examples.filter(({ outcome }) => kind === 'all' || outcome === kind);
    const input = `<input type="radio" name="outcome" value="${kind}"${kind === 'all' ? ' checked' : ''}>`;
    return length > 0 ? `<label>${input} ${label} (${length})</label>` : '';
  });
  return `<fieldset><legend>Outcome for the candidate</legend>${choices.join('')}</fieldset>`;
}

export function renderComparisons(examples: readonly Example[], { model: baseline, tested }: Recommendation): string {
  if (examples.length === 0) return '';
  const maxLength = Math.min(MAX_TEXT_LENGTH, Math.max(MIN_TEXT_LENGTH, MAX_TOTAL_LENGTH / (3 * examples.length)));
  const sections = tested.map(({ model }) => {
    const items = examples
      .filter(({ challenger }) => challenger === model)
      .map((example, i) => renderComparison(example, baseline, maxLength, i === 0));
    return `<section>${element('h3', model)}${items.join('\n')}</section>`;
  });
  return `<h2>Check the judge</h2>
<p>An error counts as a loss. If the two verdicts differ (contradiction or unconfirmed), they count as a tie.</p>
${renderFilter(examples)}${sections.join('\n')}`;
}
