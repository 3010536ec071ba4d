import { type Output } from './output';

const PROGRESS_INTERVAL_MS = 3000;

/**
 * Returns a function that shows the current step on a terminal. A short run prints nothing, and neither does one with
 * `--json`, whose standard error contains only JSON.
 */
export function throttleProgress({ err }: Output, isJson: boolean | undefined): (text: string) => void {
  let shownMs = performance.now();
  return (text) => {
    if (!process.stderr.isTTY || isJson || performance.now() - shownMs < PROGRESS_INTERVAL_MS) return;
    shownMs = performance.now();
    err(text);
  };
}
