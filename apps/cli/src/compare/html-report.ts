/** Writes the report as one HTML file that loads nothing and runs no script. */
import {
  drawPlot,
  escapeHtml,
  formatCost,
  formatLead,
  formatRequest,
  type Outcome,
  type Recommendation,
} from '@secagg/comparison';
import { type Example } from './replay';

const EXAMPLES_PER_OUTCOME = 4;
const MAX_TEXT_LENGTH = 8000;

const OUTCOME_LABELS: Record<Outcome, string> = {
  win: 'Win',
  loss: 'Loss',
  contradiction: 'Contradiction',
  unconfirmed: 'Unconfirmed',
  tie: 'Tie',
  failure: 'Failure',
};

const STYLE = `
:root { color-scheme: light dark; --accent: #0b6570; --line: #8884 }
@media (prefers-color-scheme: dark) { :root { --accent: #6cc7d1 } }
body { font: 15px/1.5 system-ui, sans-serif; max-width: 1040px; margin: 32px auto; padding: 0 16px; overflow-wrap: break-word }
h1 { font-size: 16px; color: var(--accent) } h2 { margin-top: 40px } h4 { margin: 12px 0 4px }
.answer { font-size: 21px } .recommended { color: var(--accent); font-weight: 650 }
.columns { display: flex; flex-wrap: wrap; gap: 0 24px } .columns > * { flex: 1 1 320px; min-width: 0; overflow-x: auto }
svg { max-width: 460px } table { border-collapse: collapse; width: 100%; font-size: 14px }
th, td { padding: 6px; border-bottom: 1px solid var(--line); text-align: left }
details { border-top: 1px solid var(--line); padding: 8px 0 } summary { cursor: pointer }
pre { white-space: pre-wrap; background: #8882; padding: 12px; margin: 0; border-radius: 6px; max-height: 360px; overflow: auto }`;

const element = (name: string, text: string | number): string => `<${name}>${escapeHtml(String(text))}</${name}>`;

function renderText(title: string, text: string): string {
  const [omitted, half] = [text.length - MAX_TEXT_LENGTH, MAX_TEXT_LENGTH / 2];
  const shown = omitted > 0 ? `${text.slice(0, half)}\n[${omitted} characters omitted]\n${text.slice(-half)}` : text;
  return `<div>${element('h4', title)}${element('pre', shown || '(no usable answer)')}</div>`;
}

function renderExample(example: Example, baseline: string, isOpen: boolean): string {
  const { prompt, challenger, outcome } = example;
  const verdicts = example.verdicts.map(({ preference, isChallengerFirst, reason }) => {
    const choice = preference === 'tie' ? 'called a tie' : `preferred ${{ baseline, challenger }[preference]}`;
    return element(
      'li',
      `With ${isChallengerFirst ? challenger : baseline} as answer A, the judge ${choice}. ${reason}`,
    );
  });
  const lastTurn = formatRequest({ messages: prompt.request.messages.slice(-1) }).slice(0, 100);
  return `<details${isOpen ? ' open' : ''}><summary>${element('strong', OUTCOME_LABELS[outcome])} · ${escapeHtml(lastTurn)}</summary>
${renderText('Prompt', formatRequest(prompt.request))}
<div class="columns">${renderText(baseline, example.baselineText)}${renderText(challenger, example.challengerText)}</div>
<ul>${verdicts.join('')}</ul></details>`;
}

function renderResults(report: Recommendation, examples: readonly Example[]): string {
  const headings = ['Model', 'Cost', 'Won', 'Lost', 'Tied', 'Lead'].map((title) => element('th', title));
  const rows = report.tested.map((tested) => {
    const cells = [tested.model, formatCost(tested), tested.wins, tested.losses, tested.ties, formatLead(tested)];
    return `<tr>${cells.map((cell) => element('td', cell)).join('')}</tr>`;
  });
  const sections = report.tested.flatMap(({ model }) => [
    element('h3', model),
    ...Object.keys(OUTCOME_LABELS)
      .flatMap((kind) =>
        examples
          .filter(({ challenger, outcome }) => challenger === model && outcome === kind)
          .slice(0, EXAMPLES_PER_OUTCOME),
      )
      .map((example, i) => renderExample(example, report.model, i === 0)),
  ]);
  return `<div class="columns"><div>${drawPlot(report)}</div><div><table><tr>${headings.join('')}</tr>${rows.join('')}</table>
<p>The lead estimates wins minus losses in 100 comparisons. Its interval is two standard errors to each side.</p></div></div>
<h2>Check the judge</h2>
<p>These are up to ${EXAMPLES_PER_OUTCOME} random comparisons for each model and outcome.</p>${sections.join('\n')}`;
}

export const renderReport = (
  report: Recommendation,
  notes: readonly string[],
  examples: readonly Example[],
): string => `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
${element('title', `Comparison with ${report.model}`)}<style>${STYLE}</style></head>
<body><main>${element('h1', `Comparison with ${report.model}`)}<p class="answer">${escapeHtml(report.summary)}</p>
<ul>${notes.map((note) => element('li', note)).join('')}</ul>
${report.tested.length > 0 ? renderResults(report, examples) : ''}</main></body></html>
`;
