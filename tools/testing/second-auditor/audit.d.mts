/** Audits a transcript directory and returns a one-line summary. Throws at the first failed check. */
export function audit(directory: string, authority?: string): string;
