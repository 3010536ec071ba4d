/** The entry point of the node's page. */
import { startDashboard } from '@secagg/dashboard/app';
import { RouterPage } from './router-page';

startDashboard({
  Page: RouterPage,
  loginHelp:
    "The token is in the file specified by this node's tokenFile setting (SECAGG_TOKEN_FILE), or in SECAGG_TOKEN.",
});
