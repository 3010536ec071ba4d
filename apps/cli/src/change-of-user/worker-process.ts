/** The side of a command that runs as a service's user, in a process that worker.ts has started. */
import { once } from 'node:events';
import { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { adoptSecretVariables, type SecretVariables } from '../base/secret-variables';
import { type RunContext } from '../run';

/** The descriptor of the connection to the parent. */
const PARENT = 3;

/** Enters the selected directory, which root must not do for this process, because the path may contain links. */
export async function becomeWorker(encoded: string): Promise<RunContext> {
  const context = JSON.parse(encoded) as Required<RunContext>;
  process.umask(0o077);
  const parent = new Socket({ fd: PARENT });
  for (const event of ['close', 'error']) parent.once(event, () => process.exit(1));
  const [secrets] = (await once(createInterface({ input: parent }), 'line')) as [string];
  adoptSecretVariables(JSON.parse(secrets) as SecretVariables);
  parent.unref();
  try {
    process.chdir(context.selection.directory);
  } catch {
    // The paths on the command line are absolute, so a private directory such as /root is not needed.
  }
  const flushFiles = async (): Promise<void> => {
    parent.ref().write('\n');
    await once(parent, 'data');
    parent.unref();
  };
  return { ...context, flushFiles };
}
