module.exports = { displayName: 'cli', preset: '../../jest.preset.cjs', roots: ['<rootDir>/src', '<rootDir>/test'] };
