/** Handles the login, and then shows a service's page. */
import { type Session } from '@secagg/http/logins';
import { type ComponentChildren, type ComponentType, render } from 'preact';
import { useCallback, useEffect, useLayoutEffect, useState } from 'preact/hooks';
import { type ApiResult, type Problem, request } from './api/request';
import { type PageProps } from './parts/page-header';
import { Sign } from './parts/panel';
import { renderInlineCode } from './parts/inline-code';
import { getTimeZone, toggleTimeZone } from './parts/time-zone';
import { forgetPendingView, restorePendingView, savePendingView } from './view/pending-view';
import 'uplot/dist/uPlot.min.css';
import './style/base.css';
import './style/parts.css';
import './style/sections.css';
import './style/explained.css';
import './style/models.css';
import './style/task-plot.css';
import './style/heat-map.css';

const RETRY_MS = 3000;

interface AppProps {
  /** The page that a visitor sees after logging in. */
  readonly Page: ComponentType<PageProps>;
  /** Explains how to obtain a token. */
  readonly loginHelp: string;
  /** The command that prints a login link. */
  readonly linkCommand: string;
}

/** Renders a service's dashboard into the document. */
export function startDashboard(props: AppProps): void {
  render(<App {...props} />, document.getElementById('page') as HTMLElement);
}

function App({ Page, loginHelp, linkCommand }: AppProps) {
  const [result, setResult] = useState<ApiResult<Session>>();
  const [isLinkRejected, setIsLinkRejected] = useState(false);
  const [logoutProblem, setLogoutProblem] = useState<Problem>();
  const [timeZone, setTimeZone] = useState(getTimeZone);
  const loadSession = useCallback(async () => {
    setIsLinkRejected((await followLink()) === false);
    setResult(await request<Session>('/v1/session'));
  }, []);
  useEffect(() => {
    void loadSession();
    // Opening a login link in a tab that already shows the page changes only the fragment and does not reload it.
    const follow = () => void (LOGIN_LINK.test(location.hash) && loadSession());
    addEventListener('hashchange', follow);
    return () => removeEventListener('hashchange', follow);
  }, [loadSession]);
  const isUnreachable = result !== undefined && 'problem' in result;
  useEffect(() => {
    const timer = isUnreachable ? setTimeout(() => void loadSession(), RETRY_MS) : undefined;
    return () => clearTimeout(timer);
  }, [result, isUnreachable, loadSession]);
  const logOut = useCallback(async () => {
    // Unmount the page first so that it stops polling before the session ends.
    setResult(undefined);
    const response = await request('/v1/session', 'DELETE');
    setLogoutProblem('problem' in response ? response.problem : undefined);
    if ('data' in response) await loadSession();
  }, [loadSession]);
  useEffect(() => {
    const timer = logoutProblem && setTimeout(() => void logOut(), RETRY_MS);
    return () => clearTimeout(timer);
  }, [logoutProblem, logOut]);
  // This must precede the reader's next step, so it cannot wait for the browser to paint.
  useLayoutEffect(() => {
    if (!result || 'problem' in result) return;
    if (result.data.needs_login && !result.data.login) savePendingView();
    else forgetPendingView();
  }, [result]);
  if (logoutProblem) return <Notice text={describeFailedLogout(logoutProblem)} />;
  if (!result) return <p class="loading">Loading …</p>;
  if ('problem' in result)
    return <Notice text={result.problem.code === 'unreachable' ? UNREACHABLE_TEXT : result.problem.detail} />;
  const session = result.data;
  if (session.needs_login && !session.login) {
    const help = isLinkRejected ? describeRejectedLink(linkCommand) : (session.advice ?? loginHelp);
    if (session.advice !== null) return <Notice id={session.id} text={help} />;
    return (
      <LoginPage id={session.id}>
        <LoginForm help={help} onLogin={(data) => setResult({ data })} />
      </LoginPage>
    );
  }
  const toggleZone = (): void => {
    toggleTimeZone();
    setTimeZone(getTimeZone());
  };
  // The key discards the rows and charts, which contain formatted times.
  return (
    <Page
      key={timeZone}
      session={session}
      onLogOut={() => void logOut()}
      onExpired={() => void loadSession()}
      onToggleZone={toggleZone}
    />
  );
}

const LOGIN_LINK = /^#login=([\w-]+)$/;

/**
 * Logs in with the signed request in a login link, and removes it from the address bar.
 * @returns Whether the login succeeded, or undefined if the URL is not a login link.
 */
async function followLink(): Promise<boolean | undefined> {
  const [, signed] = LOGIN_LINK.exec(location.hash) ?? [];
  if (signed === undefined) return undefined;
  history.replaceState(null, '', location.pathname + location.search);
  restorePendingView();
  let bytes: Uint8Array;
  try {
    bytes = Uint8Array.from(atob(signed.replaceAll('-', '+').replaceAll('_', '/')), (character) =>
      character.charCodeAt(0),
    );
  } catch {
    // The link is truncated.
    return false;
  }
  return 'data' in (await request('/v1/session/signed', 'POST', bytes));
}

const LoginPage = ({ id, children }: { id: string | undefined; children: ComponentChildren }) => (
  <main class="login">
    <div class="panel">
      <h1>
        Secagg <span>{id}</span>
      </h1>
      {children}
    </div>
  </main>
);

/** Explains why it is not possible to log in or out. */
const Notice = ({ id, text }: { id?: string; text: string }) => (
  <LoginPage id={id}>
    <p class="message" role="status">
      <Sign tone="due" />
      <span>{renderInlineCode(text)}</span>
    </p>
  </LoginPage>
);

const UNREACHABLE_TEXT = 'The service is not responding. Retrying every few seconds.';

const describeFailedLogout = ({ code }: Problem): string =>
  `You are not logged out yet, because the service ${code === 'unreachable' ? 'is not responding' : 'could not end the session'}. ` +
  'Leave this page open until it confirms the logout by asking you to log in. Retrying every few seconds.';

const describeRejectedLink = (command: string): string =>
  `This link has expired or was already used. Run \`${command}\` to get a new one.`;

function LoginForm({ help, onLogin }: { help: string; onLogin: (session: Session) => void }) {
  const [token, setToken] = useState('');
  const [loginError, setLoginError] = useState<Problem>();
  const [isSending, setIsSending] = useState(false);
  const logIn = async (event: Event) => {
    event.preventDefault();
    setIsSending(true);
    const result = await request<Session>('/v1/session', 'POST', { token: token.trim() });
    setIsSending(false);
    if ('data' in result) return onLogin(result.data);
    setLoginError(result.problem);
  };
  return (
    <form onSubmit={(event) => void logIn(event)}>
      {/* Password managers need a user name to store the token under. */}
      <input type="text" name="username" autocomplete="username" value="secagg" hidden readOnly />
      <label for="token">Your token</label>
      <input
        id="token"
        type="password"
        autocomplete="current-password"
        required
        autofocus
        value={token}
        onInput={(event) => setToken(event.currentTarget.value)}
        aria-describedby="token-help"
        aria-invalid={loginError !== undefined}
      />
      <button type="submit" disabled={isSending}>
        Log in
      </button>
      <p id="token-help" class="help" role="status">
        {renderInlineCode(loginError ? describeLoginError(loginError) : help)}
      </p>
    </form>
  );
}

function describeLoginError({ code, detail }: Problem): string {
  if (code === 'bad_token') return 'Invalid token. Check that you copied all of it.';
  if (code === 'overloaded') return 'Too many attempts from your address. Wait a few seconds, then try again.';
  return `Login failed: ${detail}.`;
}
