/** The entry point of the node's page. */
import { startDashboard } from '@secagg/dashboard/app.tsx';
import { RouterPage } from './router-page';

startDashboard({
  Page: RouterPage,
  loginHelp:
    "Run `secagg status` in a terminal for a link that logs you in. Or paste the token, which is in `token.key` in the node's directory unless you have set your own.",
  linkCommand: 'secagg status',
});
