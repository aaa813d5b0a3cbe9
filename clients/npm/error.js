class LocalnetError extends Error {
  name = 'LocalnetError';
}

module.exports = { LocalnetError };
