import { type Page } from 'playwright-core';

export async function expectText(page: Page, ...texts: string[]): Promise<void> {
  for (const text of texts) await page.getByText(text).first().waitFor();
}

/** Opens the collapsed sections of the coordinator's page, or closes them again. */
export async function toggleDetails(page: Page): Promise<void> {
  for (const index of [0, 1]) await page.locator('.more > summary').nth(index).click();
}

/** Returns the text of each fact in the view of a round, by its name. */
export async function readRoundFacts(page: Page): Promise<Record<string, string>> {
  await page.locator('.round-facts').waitFor();
  return page.evaluate(`Object.fromEntries([...document.querySelectorAll('.round-facts > div')]
    .map(({ children: [name, text] }) => [name.textContent, text.textContent]))`);
}
