import { type Session } from '@secagg/http';
import { type ComponentChildren } from 'preact';

export interface PageProps {
  readonly session: Session;
  readonly onLogOut: () => void;
  readonly onExpired: () => void;
}

interface Props extends Omit<PageProps, 'onExpired'> {
  readonly service: string;
  /** Additional controls, such as a cluster selector. */
  readonly children?: ComponentChildren;
}

export const PageHeader = ({ service, session, onLogOut, children }: Props) => (
  <header class="page-header">
    <a class="skip" href="#content">
      Skip to content
    </a>
    <h1>
      Secagg <span>{service}</span>
    </h1>
    {children}
    <a href="api.html">API</a>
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
