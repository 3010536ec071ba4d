/** The coordinator's API for code in the same process. This file is part of the package's published declarations. */
import { type ServiceHandle, type Settings } from '@secagg/host/service-types';
import { type CoordinatorSettings } from './config';

/** A running coordinator. */
export interface Coordinator extends ServiceHandle {
  /**
   * Applies the `clusters` setting again, as SIGHUP does for the executable. Rounds in progress continue as announced,
   * and other settings take effect only after a restart.
   * @param settings Replaces the previous settings. By default, the same settings and file are read again.
   * @throws an error that lists the invalid settings, without changing anything
   */
  reload(settings?: Settings<CoordinatorSettings>): Promise<void>;
}
