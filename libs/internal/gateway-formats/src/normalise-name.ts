/** Normalises a name for fuzzy matching by removing the vendor prefix, date suffix, case and punctuation. */
export const normaliseName = (name: string): string =>
  name
    .normalize('NFKC')
    .toLowerCase()
    .replace(/^.*\//, '')
    .replace(/[-@:]?(20\d\d-?\d\d-?\d\d|latest)$/, '')
    .replace(/[^\p{L}\p{N}]/gu, '');
