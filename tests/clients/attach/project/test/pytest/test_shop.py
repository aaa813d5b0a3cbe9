"""The tests of define.cjs, under the same names."""

import subprocess
import threading
from asyncio import gather, run
from concurrent.futures import ThreadPoolExecutor

import pytest
import till
from transport import request


@pytest.fixture(scope="module")
def worker():
    run(till.forward("before"))
    job = threading.Event()
    with ThreadPoolExecutor() as pool:
        yield job, till.start_worker(pool, job)
        job.set()


@pytest.fixture
def payment():
    run(till.forward("each"))


@pytest.fixture
def refusal():
    run(till.refuse("broken"))


class shop:
    def test_origins(self, worker):
        async def body():
            await till.pay("pay")
            await request("own")
            await till.forward("forward")
            await gather(*(till.pay("loop") for _ in range(3)))
            await till.fan_out(["fan", "fan"])
            await till.use_transports()

        run(body())
        job, done = worker
        job.set()
        done.result()
        subprocess.run(["node", "src/script.cjs"])

    def test_outcomes(self):
        with pytest.raises(RuntimeError):
            run(till.refuse("thrown"))
        run(till.give_back("false", False))
        run(till.give_back("status", {"status": 402}))
        run(till.give_back("fine", {"err": None, "status": 200}))
        run(till.recover())

    def test_assertion(self):
        assert 1 == 2

    def test_error(self):
        run(till.refuse("error"))

    @pytest.mark.skip
    def test_skipped(self):
        pass

    @pytest.mark.timeout(0.1, func_only=True)
    def test_slow(self):
        till.requests.post(till.URL, json={"method": "slow"})


class each:
    def test_twin(self, payment):
        pass


class broken:
    def test_blocked(self, refusal):
        pass
