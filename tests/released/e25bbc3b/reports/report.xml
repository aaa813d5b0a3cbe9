<?xml version="1.0" encoding="UTF-8"?>
<testsuites>
<testsuite name="sundog test --conditions timeouts.toml --rpc-port 0 --validators=1 -- node --test test/payments.cjs" tests="6" failures="4" errors="0" time="66.498">
<testcase classname="sundog" name="calm 1/2" time="17.432"><failure message="exit code 1">set aside  test/payments.cjs &gt; is broken: Cannot find module './missing.json' Require stack: - /tmp/project/test/payments.cjs</failure><system-out>TAP version 13
# Subtest: pay
ok 1 - pay
  ---
  duration_ms: 5003.009258
  ...
# Subtest: payAndSignAgain
ok 2 - payAndSignAgain
  ---
  duration_ms: 1995.139611
  ...
# Subtest: payOrGiveUp
ok 3 - payOrGiveUp
  ---
  duration_ms: 1097.827922
  ...
# Subtest: payAndHope
ok 4 - payAndHope
  ---
  duration_ms: 1099.739733
  ...
# Subtest: is broken
not ok 5 - is broken
  ---
  duration_ms: 17.94817
  location: '/tmp/project/test/payments.cjs:16:1'
  failureType: 'testCodeFailure'
  error: |-
    Cannot find module './missing.json'
    Require stack:
    - /tmp/project/test/payments.cjs
  code: 'MODULE_NOT_FOUND'
  stack: |-
    Module._resolveFilename (node:internal/modules/cjs/loader:1207:15)
    Module._load (node:internal/modules/cjs/loader:1038:27)
    Module.require (node:internal/modules/cjs/loader:1289:19)
    require (node:internal/modules/helpers:182:18)
    TestContext.&lt;anonymous&gt; (/tmp/project/test/payments.cjs:16:25)
    /tmp/sundog-D6VL9I/node/patch.cjs:31:50
    runInScope (/tmp/sundog-D6VL9I/node/flows.cjs:83:16)
    /tmp/sundog-D6VL9I/node/node-test.cjs:143:65
    owner.&lt;computed&gt; (/tmp/sundog-D6VL9I/node/patch.cjs:31:16)
    Test.runInAsyncScope (node:async_hooks:206:9)
  ...
1..5
# tests 5
# suites 0
# pass 4
# fail 1
# cancelled 0
# skipped 0
# todo 0
# duration_ms 13175.364002
</system-out></testcase>
<testcase classname="sundog" name="gateway-timeout at src/payments.cjs:26 sendTransaction" time="9.138"><system-out></system-out></testcase>
<testcase classname="sundog" name="calm 2/2" time="17.487"><failure message="exit code 1">set aside  test/payments.cjs &gt; is broken: Cannot find module './missing.json' Require stack: - /tmp/project/test/payments.cjs</failure><system-out>TAP version 13
# Subtest: pay
ok 1 - pay
  ---
  duration_ms: 4883.539028
  ...
# Subtest: payAndSignAgain
ok 2 - payAndSignAgain
  ---
  duration_ms: 1718.410965
  ...
# Subtest: payOrGiveUp
ok 3 - payOrGiveUp
  ---
  duration_ms: 1446.84578
  ...
# Subtest: payAndHope
ok 4 - payAndHope
  ---
  duration_ms: 1008.1819
  ...
# Subtest: is broken
not ok 5 - is broken
  ---
  duration_ms: 60.299427
  location: '/tmp/project/test/payments.cjs:16:1'
  failureType: 'testCodeFailure'
  error: |-
    Cannot find module './missing.json'
    Require stack:
    - /tmp/project/test/payments.cjs
  code: 'MODULE_NOT_FOUND'
  stack: |-
    Module._resolveFilename (node:internal/modules/cjs/loader:1207:15)
    Module._load (node:internal/modules/cjs/loader:1038:27)
    Module.require (node:internal/modules/cjs/loader:1289:19)
    require (node:internal/modules/helpers:182:18)
    TestContext.&lt;anonymous&gt; (/tmp/project/test/payments.cjs:16:25)
    /tmp/sundog-i4ARKS/node/patch.cjs:31:50
    runInScope (/tmp/sundog-i4ARKS/node/flows.cjs:83:16)
    /tmp/sundog-i4ARKS/node/node-test.cjs:143:65
    owner.&lt;computed&gt; (/tmp/sundog-i4ARKS/node/patch.cjs:31:16)
    Test.runInAsyncScope (node:async_hooks:206:9)
  ...
1..5
# tests 5
# suites 0
# pass 4
# fail 1
# cancelled 0
# skipped 0
# todo 0
# duration_ms 13337.359693
</system-out></testcase>
<testcase classname="sundog" name="gateway-timeout at src/payments.cjs:46 sendTransaction" time="12.712"><system-out></system-out></testcase>
<testcase classname="sundog" name="gateway-timeout at src/payments.cjs:40 sendTransaction" time="6.949"><failure message="false failure">test     test/payments.cjs &gt; payOrGiveUp
result   4MzRfij8… landed in slot 98, but the call failed with: 504 Gateway Timeout: Gateway Timeout
asked    sendTransaction #1 (4MzRfij8…)
told     HTTP 504
true     the request took effect; the transaction landed in slot 98
fix      after a send, an error leaves the outcome unknown; poll the signature until it lands or expires
repeat   sundog test --test payOrGiveUp --inject gateway-timeout@sendTransaction:1 --rpc-port 0 --validators=1 -- node --test test/payments.cjs</failure><system-out>warning: gave up early: the app stopped waiting for transaction 1 (4MzRfij8…), which landed in slot 98
TAP version 13
# Subtest: pay
ok 1 - pay # SKIP
  ---
  duration_ms: 9.800431
  ...
# Subtest: payAndSignAgain
ok 2 - payAndSignAgain # SKIP
  ---
  duration_ms: 2.954303
  ...
# Subtest: payOrGiveUp
not ok 3 - payOrGiveUp
  ---
  duration_ms: 1211.251838
  location: '/tmp/project/test/payments.cjs:8:3'
  failureType: 'testCodeFailure'
  error: '504 Gateway Timeout: Gateway Timeout'
  code: 'ERR_TEST_FAILURE'
  stack: |-
    ClientBrowser.callServer (/tmp/project/node_modules/@solana/web3.js/lib/index.cjs.js:5081:18)
    process.processTicksAndRejections (node:internal/process/task_queues:95:5)
  ...
# Subtest: payAndHope
ok 4 - payAndHope # SKIP
  ---
  duration_ms: 9.710358
  ...
# Subtest: is broken
ok 5 - is broken # SKIP
  ---
  duration_ms: 1.141667
  ...
1..5
# tests 5
# suites 0
# pass 0
# fail 1
# cancelled 0
# skipped 4
# todo 0
# duration_ms 3076.592323
</system-out></testcase>
<testcase classname="sundog" name="gateway-timeout at src/payments.cjs:33 sendTransaction" time="2.781"><failure message="paid twice">test     test/payments.cjs &gt; payAndSignAgain
result   the same SOL transfer was made twice: LakU2tNZ… landed in slot 39, and 3qAHUiYb… landed in slot 42
asked    sendTransaction #1 (LakU2tNZ…)
told     HTTP 504
true     the request took effect; the transaction landed in slot 39
fix      resend the same signed bytes; sign again only once a current node shows that they expired
repeat   sundog test --test payAndSignAgain --inject gateway-timeout@sendTransaction:1 --rpc-port 0 --validators=1 -- node --test test/payments.cjs</failure><system-out>warning: landed twice: transaction 1 (LakU2tNZ…) was signed again as transaction 2 (3qAHUiYb…); they landed in slots 39 and 42
</system-out></testcase>
</testsuite>
</testsuites>
