/** A link to a round's view. It opens the view in place, unless the reader asks for another tab. */
import { changeView, formatLink } from '@secagg/dashboard/view/current-view';
import { type ComponentChildren, type JSX } from 'preact';

export const LINKED_ROUND_ID = 'linked-round';

/** Moves the reader to the view, because a link can be far below it. Does nothing until the view exists. */
export function focusLinkedRound(): void {
  const view = document.getElementById(LINKED_ROUND_ID);
  view?.focus({ preventScroll: true });
  view?.scrollIntoView({ block: 'nearest' });
}

export function RoundLink({ round, children }: { round: number; children: ComponentChildren }): JSX.Element {
  const open = (event: MouseEvent): void => {
    if (event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    changeView({ round });
    focusLinkedRound();
  };
  return (
    <a class="round-link" href={formatLink({ round })} aria-label={`Open round ${round}`} onClick={open}>
      {children}
    </a>
  );
}
