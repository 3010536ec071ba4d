/** Writes the report as one HTML file that loads nothing and runs no script. */
import { CANDIDATE_COLUMNS, type CandidateRow, explainColumns, listCandidateRows } from '@secagg/comparison/display';
import { drawPlot, escapeHtml } from '@secagg/comparison/plot';
import { type Recommendation } from '@secagg/comparison/report-schema';
import { element, FILTER_STYLE, renderComparisons } from './html-comparisons';
import { type Example } from './replay';

const STYLE = `
:root { color-scheme: light dark; background: Canvas; --accent: #0b6570; --line: #8884 }
@media (prefers-color-scheme: dark) { :root { --accent: #6cc7d1 } }
body { font: 15px/1.5 system-ui, sans-serif; max-width: 1040px; margin: 32px auto; padding: 0 16px; overflow-wrap: break-word }
h1 { font-size: 16px; color: var(--accent) } h2 { margin-top: 40px } h4 { margin: 12px 0 4px }
.answer { font-size: 21px } .recommended { color: var(--accent); font-weight: 650 }
.columns { display: flex; flex-wrap: wrap; gap: 0 24px } .columns > * { flex: 1 1 320px; min-width: 0; overflow-x: auto }
svg { max-width: 460px } table { border-collapse: collapse; width: 100%; font-size: 14px }
th, td { padding: 6px; text-align: left; white-space: nowrap } tbody { border-top: 1px solid var(--line) }
.table { overflow-x: auto } .note { white-space: normal } tr + tr td { padding-top: 0 }
details { border-top: 1px solid var(--line); padding: 8px 0 } summary { cursor: pointer }
pre { white-space: pre-wrap; background: #8882; padding: 12px; margin: 0; border-radius: 6px; max-height: 360px; overflow: auto }
fieldset { display: flex; flex-wrap: wrap; gap: 4px 20px; border: 1px solid var(--line); border-radius: 6px }
${FILTER_STYLE}`;

function renderRow({ model, cells, note = '' }: CandidateRow): string {
  const noteCell = `<td class="note" colspan="${CANDIDATE_COLUMNS.length}">${escapeHtml(note)}</td>`;
  const values = cells ? CANDIDATE_COLUMNS.map((title) => element('td', cells[title])).join('') : noteCell;
  const below = cells && note ? `<tr><td></td>${noteCell}</tr>` : '';
  return `<tbody><tr><th scope="row">${escapeHtml(model)}</th>${values}</tr>${below}</tbody>`;
}

function renderCandidates(report: Recommendation): string {
  const headings = ['Model', ...CANDIDATE_COLUMNS].map((title) => element('th', title));
  return `<div class="table" tabindex="0" role="group" aria-label="Candidates"><table>
<thead><tr>${headings.join('')}</tr></thead>${listCandidateRows(report).map(renderRow).join('')}</table></div>
${report.tested.length > 0 ? element('p', explainColumns(report)) + drawPlot(report) : ''}`;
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
${renderCandidates(report)}
${renderComparisons(examples, report)}</main></body></html>
`;
