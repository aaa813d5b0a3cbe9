/* global describe */
describe('unloadable', () => {
    throw new Error('cannot load');
});
