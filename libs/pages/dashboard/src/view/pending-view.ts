/**
 * Carries the reader's view across a login link. A command prints that link without the view, and a terminal opens it
 * in a new tab, so the view waits in the browser's local storage.
 */
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { restoreView } from './current-view';
import { formatView, parseView } from './link';

/** A later login is probably for another purpose. */
const LIFETIME_MS = HOUR_MS;
/** Several services can share an origin behind a proxy. */
const KEY = `secagg-view:${new URL('.', location.href).pathname}`;

/** A browser can deny access to its storage. A login link then opens the default view. */
function withStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return use(localStorage);
  } catch {
    return undefined;
  }
}

export const forgetPendingView = (): void => withStorage((storage) => storage.removeItem(KEY));

/** Stores the view in the page's URL, while the reader needs to log in. */
export function savePendingView(): void {
  const query = formatView(parseView(location.search));
  if (query !== '') withStorage((storage) => storage.setItem(KEY, `${Date.now()}${query}`));
}

/** Shows the stored view, unless the login link has a view of its own. */
export function restorePendingView(): void {
  const [, savedAt, query] = /^(\d+)(\?.*)$/.exec(withStorage((storage) => storage.getItem(KEY)) ?? '') ?? [];
  if (location.search === '' && Date.now() - Number(savedAt) < LIFETIME_MS) restoreView(query);
}
