// A test's wrapper around fetch. Like client libraries, it sends after its caller has left the stack.
exports.request = async (method, url = process.env.GATEWAY_URL) => {
    await new Promise((resolve) => setImmediate(resolve));
    const response = await fetch(url, { method: 'POST', body: JSON.stringify({ method }) }); // site: own
    return response.json();
};
