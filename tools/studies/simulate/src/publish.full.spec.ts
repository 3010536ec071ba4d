import { betweenMarkers } from './publish';

it('replaces only the text between the markers', () => {
  const block = betweenMarkers('name', undefined, 'old\n');
  const document = `# Title\n\n${block}\nThe end.\n`;
  const once = betweenMarkers('name', document, 'new\n');
  expect(once).toBe(document.replace('old', 'new'));
  expect(betweenMarkers('name', once, 'new\n')).toBe(once);
});

it('rejects a document without markers', () => {
  expect(() => betweenMarkers('name', '# Title\n', 'new')).toThrow('cannot find the table markers');
});
