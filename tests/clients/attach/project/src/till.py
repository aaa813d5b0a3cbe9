"""Product code. Each request's method names the case that it stands for."""

import asyncio
import contextlib
import os
import urllib.request

import aiohttp
import httpx
import requests
import websockets.asyncio.client
import websockets.sync.client
from transport import request

URL = os.environ["GATEWAY_URL"]


async def send(method):
    return await request(method)  # site: send


async def pay(method):  # site: pay
    await send(method)
    await asyncio.sleep(0)
    await send(method)


async def forward(method):
    await asyncio.gather(request(method))  # site: forward


async def fan_out(methods):
    await asyncio.gather(*map(send, methods))


async def give_back(method, value):
    await send(method)
    return value


async def refuse(method):
    await send(method)
    raise RuntimeError("refused")


async def recover():
    with contextlib.suppress(RuntimeError):
        await refuse("recovered")


def start_worker(pool, job):
    return pool.submit(lambda: job.wait() and asyncio.run(send("worker")))


async def use_transports():
    body = b'{"method":"transport"}'
    httpx.post(URL, content=body)
    urllib.request.urlopen(URL, body).close()
    await asyncio.to_thread(requests.post, URL, body)
    async with aiohttp.request("POST", URL, data=body):
        pass

    message = '{"method":"socket","params":[{"text":"}"},18446744073709551615]}'
    with websockets.sync.client.connect(URL.replace("http", "ws")) as socket:
        socket.send(message)
        socket.recv()
    async with websockets.asyncio.client.connect(URL.replace("http", "ws")) as socket:
        await socket.send(message)
        await socket.recv()
    await request("elsewhere", os.environ["OTHER_URL"])
