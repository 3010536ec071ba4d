/** Breaks a line at spaces after at most 110 characters, and repeats its indentation. */
export function wrap(line: string): string[] {
  const text = line.trimStart();
  const indentation = line.slice(0, line.length - text.length);
  return (text.match(/\S.{0,109}(?= |$)|\S+/g) ?? ['']).map((part) => indentation + part);
}
