import asyncio
import pickle
import queue
import subprocess
import sys
import threading
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from datetime import UTC, datetime

import pytest
import till
from freezegun import freeze_time

HOUR = 3600
# Skipped time would pass this deadline at once, and real time never does.
DEADLINE = 600


@pytest.fixture(autouse=True)
def gateway() -> None:
    asyncio.run(till.forward("forward"))


def test_every_clock_moves() -> None:
    class Stopwatch:
        clock = time.monotonic

    clocks = [datetime.now, datetime.utcnow, datetime.today, lambda: datetime.now(tz=UTC)]
    starts, started = [clock() for clock in clocks], Stopwatch().clock()
    time.sleep(HOUR)

    passed = [(clock() - start).total_seconds() for clock, start in zip(clocks, starts, strict=True)]
    assert [round(seconds / HOUR) for seconds in [*passed, Stopwatch().clock() - started]] == [1] * 5


def test_datetime_keeps_its_types() -> None:
    class Moment(datetime):
        pass

    assert type(pickle.loads(pickle.dumps(datetime.now()))) is datetime
    assert type(Moment.now()) is Moment
    with freeze_time("2020-01-01"):
        assert (datetime.now().year, time.time()) == (2020, 1577836800)


def spin() -> None:
    started = time.process_time()
    while time.process_time() - started < 0.5:
        pass


async def in_pool() -> None:
    await asyncio.to_thread(spin)


async def in_thread() -> None:
    loop, done = asyncio.get_running_loop(), asyncio.Event()
    threading.Thread(target=lambda: (spin(), loop.call_soon_threadsafe(done.set)), daemon=True).start()
    await done.wait()


async def in_child() -> None:
    child = await asyncio.create_subprocess_exec(sys.executable, "-c", "sum(range(30_000_000))")
    assert await child.wait() == 0


async def in_process_pool() -> None:
    with ProcessPoolExecutor(1) as pool:
        await asyncio.get_running_loop().run_in_executor(pool, sum, range(30_000_000))


@pytest.mark.parametrize("work", [in_pool, in_thread, in_child, in_process_pool])
def test_no_time_is_skipped_during_work(work: Callable[[], Awaitable[None]]) -> None:
    started = time.time()
    asyncio.run(asyncio.wait_for(work(), DEADLINE))
    time.sleep(HOUR)
    assert round((time.time() - started) / HOUR) == 1


def test_idle_helpers_and_a_validator_do_not_stop_the_skipping() -> None:
    jobs: queue.Queue[None] = queue.Queue()
    threading.Thread(target=jobs.get, daemon=True).start()
    validator = subprocess.Popen(["solana-test-validator"], executable="cat", stdin=subprocess.PIPE)
    with ThreadPoolExecutor() as pool, validator:
        pool.submit(int).result()
        started = time.time()
        time.sleep(HOUR)
    jobs.put(None)
    assert round((time.time() - started) / HOUR) == 1
