/** Browser helpers. They use the Chromium binary in SECAGG_CHROMIUM if it is set, and otherwise search PATH. */
import { accessSync, constants, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core';

const NAMES = ['chromium', 'chromium-browser', 'google-chrome'];

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Returns the path of the Chromium binary, or undefined if none is installed. */
export function findChromium(): string | undefined {
  const named = process.env.SECAGG_CHROMIUM;
  if (named !== undefined) return named;
  const directories = (process.env.PATH ?? '').split(delimiter);
  return directories.flatMap((directory) => NAMES.map((name) => join(directory, name))).find(isExecutable);
}

/** Without a GPU, Chromium would emulate one, which costs more than drawing the pages directly. */
const WITHOUT_GPU = ['--disable-gpu', '--disable-software-rasterizer'];

export function launchBrowser(executablePath: string): Promise<Browser> {
  // Chromium's sandbox does not work as root, and containers run the tests as root.
  const sandbox = process.getuid?.() === 0 ? ['--no-sandbox'] : [];
  return chromium.launch({ executablePath, timeout: 120_000, args: [...WITHOUT_GPU, ...sandbox] });
}

/** Collects the page's console errors, console warnings and uncaught exceptions. */
function collectConsoleErrors(page: Page): string[] {
  const complaints: string[] = [];
  page.on('console', (message) => {
    if (['error', 'warning'].includes(message.type())) complaints.push(message.text());
  });
  page.on('pageerror', (error) => complaints.push(error.message));
  return complaints;
}

const axe = readFileSync(require.resolve('axe-core/axe.min.js'), 'utf8');

const VIEWPORTS = [
  { name: 'light', colorScheme: 'light', viewport: { width: 1280, height: 900 } },
  { name: 'phone-dark', colorScheme: 'dark', viewport: { width: 375, height: 800 } },
  { name: 'dark', colorScheme: 'dark', viewport: { width: 1280, height: 900 } },
  { name: 'phone-light', colorScheme: 'light', viewport: { width: 375, height: 800 } },
] as const;

/** The width of the narrowest phones, in pixels. */
export const NARROW_PHONE = 320;

/** Lists the visible dates that span several lines. Their parts are joined by non-breaking spaces. */
const FIND_BROKEN_DATES = String.raw`(() => {
  const broken = [];
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  for (let node; (node = walker.nextNode()); )
    for (const { 0: date, index } of node.data.matchAll(/\d+\u00a0[A-Z]\w+(\u00a0\d{4})?/g)) {
      const range = new Range();
      range.setStart(node, index);
      range.setEnd(node, index + date.length);
      if (new Set([...range.getClientRects()].map(({ top }) => top)).size > 1) broken.push(date);
    }
  return broken;
})()`;

/**
 * Checks the page in a desktop light theme and a mobile dark theme. Returns the accessibility violations that axe
 * finds, with their elements, any content or tables that overflow, and dates that break. If screenshots are enabled, it also checks
 * the other two combinations.
 * @param name File name prefix for screenshots, if they are enabled.
 * @param phoneWidth Replaces the width of the mobile layout.
 */
export async function findPageProblems(page: Page, name: string, phoneWidth?: number): Promise<string[]> {
  const directory = process.env.SCREENSHOTS;
  const problems: string[] = [];
  if (!(await page.evaluate("'axe' in window"))) await page.evaluate(axe);
  for (const { name: sight, colorScheme, viewport: size } of VIEWPORTS.slice(0, directory ? undefined : 2)) {
    const viewport = phoneWidth && sight.startsWith('phone') ? { ...size, width: phoneWidth } : size;
    await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
    await page.setViewportSize(viewport);
    // Charts adapt to the new width during the next frame.
    await page.evaluate('new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))');
    if (directory !== undefined)
      await page.screenshot({ path: join(directory, `${name}-${sight}.png`), fullPage: true });
    const found: string[] = await page.evaluate(`axe.run({ resultTypes: ['violations'] }).then(({ violations }) =>
      violations.map(({ id, nodes }) => id + ': ' + nodes.map(({ html }) => html.slice(0, 200)).join(' ')))`);
    problems.push(...found.map((problem) => `${sight}: ${problem}`));
    const width = Number(await page.evaluate('document.documentElement.scrollWidth'));
    if (width > viewport.width) problems.push(`${sight}: ${width} pixels wide`);
    const cutOff: string[] = await page.evaluate(`[...document.querySelectorAll('.scroll')]
      .filter((each) => each.scrollWidth > each.clientWidth).map((each) => each.getAttribute('aria-labelledby'))`);
    problems.push(...cutOff.map((table) => `${sight}: a table is cut off: ${table}`));
    const dates: string[] = await page.evaluate(FIND_BROKEN_DATES);
    problems.push(...dates.map((date) => `${sight}: a date breaks: ${date}`));
  }
  // Restore the desktop viewport, because the mobile layout hides table headings that the tests look for.
  await page.setViewportSize(VIEWPORTS[0].viewport);
  return problems;
}

export interface OpenedPage {
  readonly page: Page;
  /** Console errors and warnings since the page was opened. */
  readonly complaints: string[];
}

/** Creates a context whose pages open as tabs of one window, because a new window costs far more than a page. */
export async function openWindow(browser: Browser): Promise<BrowserContext> {
  const context = await browser.newContext();
  // Chromium would close the window with its last tab.
  await context.newPage();
  return context;
}

export const openPage = async (context: BrowserContext, url: string): Promise<OpenedPage> => {
  const page = await context.newPage();
  // Some panels poll only once a minute, and their first request may precede the awaited change.
  page.setDefaultTimeout(150_000);
  const complaints = collectConsoleErrors(page);
  await page.goto(url);
  return { page, complaints };
};
