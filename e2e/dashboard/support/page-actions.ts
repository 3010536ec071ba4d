import { type Page } from 'playwright-core';

export async function expectText(page: Page, ...texts: string[]): Promise<void> {
  for (const text of texts) await page.getByText(text).first().waitFor();
}

/** Opens the collapsed sections of the coordinator's page, or closes them again. */
export async function toggleDetails(page: Page): Promise<void> {
  for (const index of [0, 1]) await page.locator('.more > summary').nth(index).click();
}
