/** The entry point of the coordinator's page. */
import { startDashboard } from '@secagg/dashboard/app.tsx';
import { CoordinatorPage } from './coordinator-page';

startDashboard({
  Page: CoordinatorPage,
  linkCommand: 'secagg login link',
  loginHelp:
    'Ask the administrator of this service to create a token with `secagg login add NAME --file FILE`. ' +
    'Fleet operators can run `secagg login link` instead to get a login link.',
});
