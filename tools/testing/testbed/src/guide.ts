/** Reads the code blocks of the README and the guides, so that specs run exactly what a user would copy. */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';

/**
 * @param page a page's path without its extension, or only the name of a page in docs/guide
 * @throws Error if the section has no block in this language
 */
export function readGuideBlocks(page: string, heading: string, language: string): string[] {
  const path = page === 'README' || page.includes('/') ? page : `docs/guide/${page}`;
  const text = readFileSync(resolve(__dirname, `../../../../${path}.md`), 'utf8');
  const section = text.split(/^## /m).find((part) => part.startsWith(`${heading}\n`)) ?? '';
  const blocks = [...section.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)\n\`\`\`$`, 'gms'))];
  if (blocks.length === 0) throw new Error(`${page}.md has no ${language} block under "${heading}"`);
  return blocks.map(([, block]) => block);
}

/** Returns the shell commands of a section. A loop, or a line with its continuations, is one command. */
export const readGuideCommands = (page: string, heading: string): string[] =>
  readGuideBlocks(page, heading, 'sh').flatMap((block) => block.replace(/\\\n */g, '').split(/\n(?! |done)/));
