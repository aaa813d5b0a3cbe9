// The clients that production apps send through, with only their URLs changed.

import './bundles.mjs';
import './fees.mjs';
import './surfpool.mjs';
import './syscalls.mjs';
