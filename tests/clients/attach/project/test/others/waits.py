import asyncio
import time

import pytest
import till
import uvloop

HOUR = 3600


def test_waits() -> None:
    asyncio.run(till.give_back("pending", {"confirmed": False, "state": "sent", "signature": "5" * 88}))
    asyncio.run(till.forward("slow"))

    started = time.time()
    time.sleep(HOUR)
    asyncio.run(asyncio.sleep(HOUR))
    assert round((time.time() - started) / HOUR) == 2


def test_uvloop() -> None:
    async def body() -> None:
        await till.forward("forward")
        with pytest.raises(RuntimeError):
            await till.refuse("thrown")

    uvloop.run(body())
