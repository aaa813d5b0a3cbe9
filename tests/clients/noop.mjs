// The smallest program that a cluster loads, so that tests need no SBF toolchain.

/** An SBPF v3 ELF file whose code is `mov r0, 0; exit`. */
export const NOOP_PROGRAM = Buffer.from(
  [
    // The file header.
    '7f454c46020101000000000000000000',
    '0300f700010000000000000001000000',
    '40000000000000000000000000000000',
    '03000000400038000100400000000000',
    // One program header, for the code.
    '01000000010000007800000000000000',
    '00000000010000000000000001000000',
    '10000000000000001000000000000000',
    '0800000000000000',
    // The code.
    'b7000000000000009500000000000000',
  ].join(''),
  'hex',
);
