/**
 * Imports LiteLLM once per Node.js process, because the import takes about 8 s of CPU time. A fork server imports it
 * and then forks one process for each proxy, as gunicorn does for its workers. The fork happens before LiteLLM reads
 * its command line or configuration, so proxies share no state.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { eventually } from '@secagg/test-support/wait';

/**
 * Python runs this module before the `litellm` command. The environment selects one of three roles:
 * - The fork server has `FORK_SERVER_LISTEN`. Each of its children returns from this module and runs the command.
 * - A client has `FORK_SERVER_CONNECT`. It stands in for one child, which uses the client's arguments, environment and
 *   standard streams, receives its signals, and is killed if the client is killed.
 * - Any other process imports LiteLLM itself.
 */
const SITE_CUSTOMIZE = `import atexit, gc, json, logging, os, select, shutil, signal, socket, sys, traceback


def omit_provider_traceback(record):
    """Formatting and redacting the traceback of a provider's error takes a quarter of a failed call's CPU time."""
    if record.exc_info and type(record.exc_info[1]).__module__ == "litellm.exceptions":
        record.exc_info = None
    return True


def import_litellm():
    logging.getLogger("LiteLLM Proxy").addFilter(omit_provider_traceback)
    gc.disable()
    try:
        import litellm.proxy.proxy_server, litellm.proxy.proxy_cli, uvicorn
    finally:
        # The imported objects live until the process exits, so the collector does not need to scan them.
        gc.freeze()
        gc.enable()
    atexit.register(gc.freeze)


def serve(path):
    """Returns only in a child. The server exits when its standard input has closed and all children have exited."""
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    listener.bind(path + ".new")
    listener.listen()
    os.rename(path + ".new", path)
    import_litellm()
    inputs, children = [listener, sys.stdin], {}
    while inputs or children:
        for ready in select.select([*inputs, *children], [], [], 0.05 if children else None)[0]:
            if ready is sys.stdin:
                inputs = []
            elif ready is listener:
                client = listener.accept()[0]
                request, streams, _, _ = socket.recv_fds(client, 65536, 3)
                pid = os.fork() if request else None
                if pid == 0:
                    for connection in (listener, client, *children):
                        connection.close()
                    return adopt(streams, *json.loads(request))
                for stream in streams:
                    os.close(stream)
                if pid:
                    children[client] = pid
            else:
                os.kill(children[ready], (ready.recv(1) or [signal.SIGKILL])[0])
        for client, pid in list(children.items()):
            exited, status = os.waitpid(pid, os.WNOHANG)
            if exited:
                del children[client]
                report_exit(client, os.waitstatus_to_exitcode(status))
    shutil.rmtree(os.path.dirname(path), ignore_errors=True)
    os._exit(0)


def adopt(streams, argv, directory, environment):
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    sys.argv[:] = argv
    os.chdir(directory)
    os.environ.clear()
    os.environ.update(environment)


def report_exit(client, code):
    with client:
        try:
            client.send(bytes([code if code >= 0 else 128 - code]))
        except ConnectionError:
            pass  # The client was killed.


def run_client(path):
    server = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    server.connect(path)
    socket.send_fds(server, [json.dumps([sys.argv, os.getcwd(), dict(os.environ)]).encode()], [0, 1, 2])
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda received, _: server.send(bytes([received])))
    code = server.recv(1)
    if not code:
        raise ConnectionError("the fork server exited before the proxy")
    os._exit(code[0])


try:
    if "FORK_SERVER_LISTEN" in os.environ:
        serve(os.environ["FORK_SERVER_LISTEN"])
    elif "FORK_SERVER_CONNECT" in os.environ:
        run_client(os.environ.pop("FORK_SERVER_CONNECT"))
    else:
        import_litellm()
except BaseException:
    # Python would otherwise ignore the error and run the command.
    traceback.print_exc()
    os._exit(1)
`;

type Environment = Readonly<Record<string, string>>;

interface ForkServer {
  readonly socket: string;
  isRunning(): boolean;
  stop(): Promise<void>;
}

/** Jest gives each spec its own modules and its own copy of `process`. All specs of a worker share the original. */
const host = runInThisContext('process') as NodeJS.Process & { litellmForkServer?: ForkServer };

/** Writes `sitecustomize.py` into a directory, and returns the variables that make Python use it. */
export function installPreload(directory: string): Environment {
  const modules = join(directory, 'modules');
  mkdirSync(modules, { recursive: true });
  writeFileSync(join(modules, 'sitecustomize.py'), SITE_CUSTOMIZE);
  return { HOME: directory, PYTHONPATH: modules };
}

function startForkServer(program: string, environment: Environment): ForkServer {
  const directory = mkdtempSync(join(tmpdir(), 'secagg-fork-server-'));
  const socket = join(directory, 'socket');
  const child = spawn(program, {
    env: { PATH: process.env.PATH, ...environment, ...installPreload(directory), FORK_SERVER_LISTEN: socket },
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()));
  child.once('close', (code) => code && host.stderr.write(`LiteLLM's fork server failed:\n${output}`));
  child.unref();
  for (const pipe of child.stdio) (pipe as Socket).unref();
  const exited = once(child, 'exit');
  const stop = async (): Promise<void> => {
    child.ref();
    child.stdin.destroy();
    await exited;
  };
  host.once('beforeExit', () => void stop());
  return { socket, stop, isRunning: () => !child.stdin.destroyed };
}

/**
 * Starts the fork server if necessary, and returns the variables that turn a `litellm` command into its client.
 * @param environment the variables with which LiteLLM is imported, which must be the same in every call
 */
export async function connectToForkServer(program: string, environment: Environment): Promise<Environment> {
  if (!host.litellmForkServer?.isRunning()) host.litellmForkServer = startForkServer(program, environment);
  const { socket } = host.litellmForkServer;
  await eventually("LiteLLM's fork server to listen", () => existsSync(socket));
  return { FORK_SERVER_CONNECT: socket };
}

/** Resolves when the fork server and its proxies have exited. Only a caller of `process.exit` needs this function. */
export async function stopForkServer(): Promise<void> {
  await host.litellmForkServer?.stop();
}
