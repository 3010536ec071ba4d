module.exports = { displayName: 'ai-sdk', preset: '../../jest.preset.cjs' };
