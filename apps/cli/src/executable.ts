/** Returns the command with which the user runs the CLI, because only a global installation puts it on the PATH. */
export function getExecutable(): string {
  if (process.env.npm_lifecycle_event === 'secagg') return 'npm run --silent secagg --';
  return process.env.npm_lifecycle_event === 'npx' ? 'npx secagg' : 'secagg';
}
