/** CONTRIBUTING.md names the gate's case of each promise. Renaming one of those specs could move it to another tier. */
import { readText, trackedFiles } from './tree';

const [table] = readText('CONTRIBUTING.md').split('| Promise |')[1].split('\n\n');
const paths = [...table.matchAll(/`([^`]+)`/g)].map(([, path]) => path);
const isInGate = (path: string): boolean => /(?<!\.full|\.scheduled)\.spec\.ts$/.test(path);

it.each(paths)('runs %s in the gate', (path) => expect(trackedFiles(path).filter(isInGate)).not.toEqual([]));
