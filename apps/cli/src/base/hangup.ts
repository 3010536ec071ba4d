/**
 * Decides what SIGHUP does to a command. Node.js restores the signal's default action at startup, so `nohup` alone does
 * not protect a process. This file has no imports, because the services load it too.
 */

let isDetached = false;

/** Makes the process outlive its login session. Call it if the command has no terminal, as under `nohup`. */
export function detachFromSession(): void {
  isDetached = true;
  process.on('SIGHUP', () => undefined);
}

/** Makes a command that runs until it is stopped ignore SIGHUP, even on a terminal, as the services do. */
export function ignoreHangup(warn: (text: string) => void): void {
  process.on('SIGHUP', () => warn('ignoring SIGHUP; send SIGTERM to stop this command'));
}

/** Returns whether a closed terminal should stop a command that a person watches. */
export const stopsOnHangup = (): boolean => !isDetached;
