module.exports = { displayName: 'deploy', preset: '../../../jest.preset.cjs' };
