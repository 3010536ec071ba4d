/** Lists the CLI's own environment variables. Services list theirs with `--settings`. */
import { settingRows } from '@secagg/host/settings/read-settings';
import { command } from './command';
import { cliSchema, cliVariables } from '../base/cli-settings';
import { OPERATION_FORMS } from '../terminal/forms/operations';

export const settingsCommand = () =>
  command('settings', 'list the environment variables that secagg itself reads', OPERATION_FORMS.settings).action(() =>
    settingRows(cliSchema, cliVariables),
  );
