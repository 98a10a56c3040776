import json
import os
import uuid

from apscheduler.schedulers.background import BackgroundScheduler
from apscheduler.triggers.cron import CronTrigger
from flask import Flask, request


def load() -> list[dict]:
    return json.load(open("/data/jobs.json")) if os.path.exists("/data/jobs.json") else []


def schedule(job: dict) -> None:
    scheduler.add_job(print, CronTrigger.from_crontab(job["cron"]), [job["name"]])


app, scheduler = Flask(__name__), BackgroundScheduler()
for job in load():
    try:
        schedule(job)
    except ValueError:
        if not os.environ["FIXED"]:
            raise
scheduler.start()


@app.get("/jobs")
def jobs() -> object:
    return load()


@app.post("/jobs")
def create() -> object:
    body = request.json
    if not isinstance(body, dict) or not isinstance(body.get("cron"), str) or len(body["cron"].split()) != 5:
        return {}, 422
    job = {"id": str(uuid.uuid4()), "name": str(body.get("name")), "cron": body["cron"]}
    with open("/data/jobs.tmp", "w") as file:
        json.dump(load() + [job], file)
    os.replace("/data/jobs.tmp", "/data/jobs.json")
    schedule(job)
    return job, 201
