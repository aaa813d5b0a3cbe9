const { it } = globalThis;

it('fails', () => {
    throw new Error('expired');
});
