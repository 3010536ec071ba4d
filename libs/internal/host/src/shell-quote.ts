/** Quotes text as one word of a POSIX shell command. Text without special characters is returned unchanged. */
export const shellQuote = (text: string): string =>
  /^[\w@%+:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
