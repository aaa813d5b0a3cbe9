<?xml version="1.0" encoding="UTF-8"?>
<testsuites>
<testsuite name="sundog test --conditions conditions.toml --seeds 0..2 --validators=1 -- sh app.sh" tests="4" failures="1" errors="0" time="17.105">
<testcase classname="sundog" name="calm 1/2" time="5.977"><system-out></system-out></testcase>
<testcase classname="sundog" name="seed 0" time="3.131"><failure message="exit code 22">seed 0 fails because of 1 fault of 1 (reproduced 3 of 3 times)
asked    getVersion #1
told     HTTP 502
true     the request never reached a node
fix      retry with backoff; an error is not an empty result
repeat   sundog test --inject bad-gateway@getVersion:0.1 --validators=1 -- sh app.sh</failure><system-out>curl: (22) The requested URL returned error: 502
</system-out></testcase>
<testcase classname="sundog" name="calm 2/2" time="4.654"><system-out></system-out></testcase>
<testcase classname="sundog" name="seed 1" time="3.343"><system-out></system-out></testcase>
</testsuite>
</testsuites>
