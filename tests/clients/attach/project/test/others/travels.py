import asyncio
import time
from datetime import UTC, datetime

import till
import time_machine


def test_travels() -> None:
    asyncio.run(till.forward("forward"))
    with time_machine.travel(0, tick=False):
        asyncio.run(asyncio.sleep(0.05))
        assert (time.time(), datetime.now(UTC).year) == (0, 1970)
