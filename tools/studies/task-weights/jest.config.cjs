module.exports = { displayName: 'task-weights', preset: '../../../jest.preset.cjs' };
