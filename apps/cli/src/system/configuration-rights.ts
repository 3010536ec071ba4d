/** Lets a command of root consult a service's configuration, whose paths and URLs the service's user can change. */
import { assumeAccount } from './local-machine';
import { findControl } from './path-control';
import { getLocalHost, listServices } from './installed-services';

/** Runs a step with the effective user who controls the file. The step must not start a process. */
export async function withRightsOfConfiguration<Result>(
  file: string | undefined,
  step: () => Result | Promise<Result>,
): Promise<Result> {
  const host = getLocalHost();
  const control = file && host.uid === 0 ? findControl(listServices(host), file, true) : undefined;
  const restore = control && assumeAccount(control.service.account);
  try {
    return await step();
  } finally {
    restore?.();
  }
}
