import { type RouterState } from '@secagg/protocol/internal/core/router/state';
import { type RouterStore } from '../store/router/router-store';

/** @throws SecaggError `unavailable` until the fleet documents are known */
export function getRouterState(store: RouterStore): RouterState {
  return store.journal.state;
}
