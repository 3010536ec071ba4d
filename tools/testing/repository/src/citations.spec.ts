import { citationsIn, numberedCitationsIn } from './citations';
import { listHeadings, readText, trackedFiles } from './tree';

const sources = trackedFiles('*.ts', '*.mjs').filter((path) => !path.startsWith('tools/testing/repository/'));

describe('parsing citations', () => {
  it('finds documents and headings, including across line breaks', () => {
    expect(citationsIn('/** Seats (docs/protocol.md, "Epochs"). */')).toEqual([
      { document: 'docs/protocol.md', headings: ['Epochs'] },
    ]);
    expect(citationsIn(' * Votes (docs/protocol.md,\n * "Deciding", "The set" and\n * "Answering").')).toEqual([
      { document: 'docs/protocol.md', headings: ['Deciding', 'The set', 'Answering'] },
    ]);
    expect(citationsIn('see docs/adr/0001-pure-libraries.md.')).toEqual([
      { document: 'docs/adr/0001-pure-libraries.md', headings: [] },
    ]);
  });

  it('finds citations by number', () => {
    expect(numberedCitationsIn('(PROTOCOL section 4.2)')).toHaveLength(1);
    expect(numberedCitationsIn('(docs/protocol.md, section 7)')).toHaveLength(1);
    expect(numberedCitationsIn('RFC 9180, section 4.1')).toHaveLength(0);
  });
});

describe('citations in the sources', () => {
  it('refer to existing documents and headings', () => {
    const documents = new Set(trackedFiles('docs/*.md'));
    const cited = sources.flatMap((path) => citationsIn(readText(path)).map((citation) => ({ path, ...citation })));
    expect(cited.length).toBeGreaterThan(50);
    const broken = cited.flatMap(({ path, document, headings }) => {
      if (!documents.has(document)) return [`${path}: ${document} does not exist`];
      const known = listHeadings(readText(document));
      return headings
        .filter((heading) => !known.includes(heading))
        .map((heading) => `${path}: ${document} has no heading "${heading}"`);
    });
    expect(broken).toEqual([]);
  });

  it('do not refer to sections by number', () => {
    const numbered = sources.flatMap((path) => numberedCitationsIn(readText(path)).map((text) => `${path}: ${text}`));
    expect(numbered).toEqual([]);
  });

  it('refer to existing decision records', () => {
    const numbers = new Set(trackedFiles('docs/adr/*.md').map((path) => path.slice('docs/adr/'.length, -'.md'.length)));
    const cited = [...sources, ...trackedFiles('*.md')].flatMap((path) =>
      [...readText(path).matchAll(/(?:docs\/adr\/|\bADR )(\d{4})([\w-]*)/g)].map(([, number, rest]) => ({
        path,
        number: number,
        rest: rest,
      })),
    );
    const broken = cited.filter(({ number, rest }) =>
      rest === '' ? ![...numbers].some((name) => name.startsWith(`${number}-`)) : !numbers.has(`${number}${rest}`),
    );
    expect(broken).toEqual([]);
  });
});
