import { type Session } from '@secagg/http/logins';
import { type ComponentChildren } from 'preact';
import { getTimeZone } from './time-zone';

export interface PageProps {
  readonly session: Session;
  readonly onLogOut: () => void;
  readonly onExpired: () => void;
  readonly onToggleZone: () => void;
}

interface Props extends Omit<PageProps, 'onExpired'> {
  readonly service: string;
  /** Additional controls, such as a cluster selector. */
  readonly children?: ComponentChildren;
}

/** Such a reader has no other zone to choose. */
const IS_READER_IN_UTC = new Intl.DateTimeFormat().resolvedOptions().timeZone === 'UTC';

export const PageHeader = ({ service, session, onLogOut, onToggleZone, children }: Props) => (
  <header class="page-header">
    <a class="skip" href="#content">
      Skip to content
    </a>
    <h1>
      Secagg <span>{service}</span>
    </h1>
    {children}
    <a href="api.html">API</a>
    {IS_READER_IN_UTC ? null : (
      <button type="button" class="quiet" onClick={onToggleZone}>
        {getTimeZone() ? 'Show local time' : 'Show UTC'}
      </button>
    )}
    {session.login ? (
      <div class="who">
        <span>
          {session.login.name}
          {session.login.role === 'viewer' ? ', read only' : ''}
        </span>
        <button type="button" class="quiet" onClick={onLogOut}>
          Log out
        </button>
      </div>
    ) : null}
  </header>
);
