/** Finds citations of the docs in source code, such as `docs/protocol.md, "Epochs" and "Answering"`. */

export interface Citation {
  /** A path relative to the repository root, such as `docs/protocol.md`. */
  document: string;
  headings: string[];
}

// A citation may wrap onto the next comment line, after ` * ` or `// `.
const joint = String.raw`(?:\s*\n\s*(?:\*|\/\/)\s*|\s+)`;
const quoted = String.raw`"[^"\n]+"`;
const citation = new RegExp(
  String.raw`(docs\/[\w./-]+\.md)(?:,${joint}(${quoted}(?:(?:,| and| to)${joint}${quoted})*))?`,
  'g',
);

export function citationsIn(source: string): Citation[] {
  return [...source.matchAll(citation)].map((match) => ({
    document: match[1],
    headings: [...(match[2] ?? '').matchAll(/"([^"]+)"/g)].map((name) => name[1]),
  }));
}

/** Finds citations by section number. Cite headings instead, because numbers change when a section is added. */
export function numberedCitationsIn(source: string): string[] {
  return source.match(/(?:PROTOCOL|\.md,?)\s+(?:sections?|§)\s*\d[\d.]*/g) ?? [];
}
