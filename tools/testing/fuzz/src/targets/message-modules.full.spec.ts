import { listExportedValues } from '@secagg/test-support/library-exports';
import { allMessages, isMessage } from './decoders';

it('fuzzes every message that the schema library defines', () => {
  const defined = listExportedValues('schema').filter(isMessage);
  expect(defined.map(({ type }) => type)).toContain('policy');
  expect(new Set(allMessages())).toEqual(new Set(defined));
});
