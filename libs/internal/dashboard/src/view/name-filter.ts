/** Matches model names with the text of the filter. A name matches if it contains any of the terms, in any case. */

const listTerms = (text: string): string[] => text.split(/[\s,]+/).filter(Boolean);

const containsTerm = (name: string, term: string): boolean => name.toLowerCase().includes(term.toLowerCase());

/** A text without terms matches every name. */
export function createNameFilter(text: string): (name: string) => boolean {
  const terms = listTerms(text);
  return (name) => terms.length === 0 || terms.some((term) => containsTerm(name, term));
}

/** Removes the terms that match no name, so that a token which is pasted by mistake never reaches the URL. */
export const selectMatchingTerms = (text: string, names: readonly string[]): string =>
  listTerms(text)
    .filter((term) => names.some((name) => containsTerm(name, term)))
    .join(' ');
