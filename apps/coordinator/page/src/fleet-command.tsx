/** Shows commands in the form in which this fleet's operator runs them, such as with `npx` or a fleet directory. */
import { Command } from '@secagg/dashboard/parts/panel.tsx';
import { createContext, type JSX } from 'preact';
import { useContext } from 'preact/hooks';

/** The overview's `executable`. */
export const Executable = createContext<string | undefined>(undefined);

export const withExecutable = (command: string, executable = 'secagg'): string =>
  command.replace(/^secagg(?= )/, () => executable);

export const FleetCommand = ({ children }: { children: string }): JSX.Element => (
  <Command>{withExecutable(children, useContext(Executable))}</Command>
);
