export class LocalnetError extends Error {
  name = 'LocalnetError';
}
