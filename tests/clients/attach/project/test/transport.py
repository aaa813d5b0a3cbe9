"""A test's wrapper around httpx."""

import os

import httpx2


async def request(method, url=os.environ["GATEWAY_URL"]):
    # The mock has no TLS, and loading certificates is slow.
    async with httpx2.AsyncClient(verify=False) as client:
        return await client.post(url, json={"method": method})  # site: own
