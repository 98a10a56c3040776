# mypy: disable-error-code="import-not-found"
from collections.abc import AsyncIterator
from typing import Any

from aiohttp import web
from arq import create_pool
from arq.jobs import Job, JobStatus

from worker import Settings


async def create(request: Any) -> Any:
    body = await request.json()
    job = await request.app["queue"].enqueue_job("thumbnail", body["picture"], body["width"])
    return web.json_response({"id": job.job_id}, status=202)


async def show(request: Any) -> Any:
    job = Job(request.match_info["id"], request.app["queue"])
    status = await job.status()
    if status == JobStatus.not_found:
        raise web.HTTPNotFound()
    return web.json_response({"status": status, "file": await job.result() if status == JobStatus.complete else None})


async def connect(app: Any) -> AsyncIterator[None]:
    app["queue"] = await create_pool(Settings.redis_settings)
    yield
    await app["queue"].close()


app = web.Application()
app.cleanup_ctx.append(connect)
app.add_routes([web.post("/thumbnails", create), web.get("/thumbnails/{id}", show)])
web.run_app(app, port=8000)
