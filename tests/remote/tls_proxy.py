#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Speaks TLS in front of a server on loopback, until its input ends.

    tls_proxy.py CERTIFICATE KEY PORT     prints its own port
"""
import asyncio
import ssl
import sys


async def carry(reader, writer):
    try:
        while data := await reader.read(1 << 16):
            writer.write(data)
            await writer.drain()
    except (ConnectionError, ssl.SSLError):
        pass
    finally:
        writer.close()


async def main(certificate, key, port):
    async def serve(reader, writer):
        to_reader, to_writer = await asyncio.open_connection("127.0.0.1", int(port))
        await asyncio.gather(carry(reader, to_writer), carry(to_reader, writer))

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    server = await asyncio.start_server(serve, "127.0.0.1", 0, ssl=context)
    print(server.sockets[0].getsockname()[1], flush=True)
    await asyncio.get_running_loop().run_in_executor(None, sys.stdin.read)


asyncio.run(main(*sys.argv[1:4]))
