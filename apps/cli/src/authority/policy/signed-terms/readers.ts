/** The option `--readers` (docs/reference/fleet.md, "Who can read"). */
import { oneOf } from '../../../base/parse';

export type Readers = 'members' | 'anyone';

export const readersOption = [
  '--readers <who>',
  "members or anyone: who can read the coordinator's results and roster (initially members)",
  oneOf<Readers>('members', 'anyone'),
] as const;

export const describeReaders = ({ readers }: { readonly readers?: string | undefined }): string =>
  readers === 'members'
    ? 'only members and logins can read results, transcripts and the roster'
    : 'anyone who reaches the coordinator can read results, transcripts and the roster (see fleet policy --readers)';
