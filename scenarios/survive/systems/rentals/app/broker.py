"""Celery's settings."""

import os
from socket import TCP_KEEPCNT, TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_USER_TIMEOUT

from celery import Celery  # type: ignore[import-not-found, import-untyped, unused-ignore]

from app.bugs import bug

celery = Celery("rentals", broker=os.environ["BROKER_URL"])
celery.conf.update(
    task_acks_late=not bug("early_ack"),
    task_ignore_result=True,
    # No limit: an acknowledgement that fails would use up one place for good.
    worker_prefetch_multiplier=0,
    worker_enable_prefetch_count_reduction=False,
    worker_enable_remote_control=False,
    broker_connection_retry_on_startup=True,
    broker_connection_max_retries=None,
    broker_channel_error_retry=True,
    broker_transport_options={
        "visibility_timeout": 20,
        "socket_timeout": 4,
        "socket_connect_timeout": 2,
        "socket_keepalive": True,
        "socket_keepalive_options": {TCP_KEEPIDLE: 5, TCP_KEEPINTVL: 1, TCP_KEEPCNT: 3, TCP_USER_TIMEOUT: 8000},
    },
)


def publish(rental_id: str) -> None:
    celery.send_task("settle", args=[rental_id], ignore_result=True)
