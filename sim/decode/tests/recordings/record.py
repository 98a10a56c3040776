"""Records real clients through a proxy on loopback: `python3 record.py NAME PORT`, with the port of an empty broker.

NAME is that of a recording beside this file. It needs redis, nats-py, pika and confluent-kafka from PyPI. Kafka must
advertise the proxy's port, and `kafka-java` needs its jars in KAFKA_HOME. A write is stored as its connection, its
side, its length in two bytes, and its bytes. The events that the recording must give are in NAME.txt.
"""

import asyncio
import contextlib
import gzip
import os
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

import confluent_kafka as kafka
import nats
import pika
import redis
from confluent_kafka.admin import AdminClient, NewTopic
from nats.js.api import AckPolicy, ConsumerConfig

HOST, PROXY = "127.0.0.1", 39001
HERE = Path(__file__).parent
writes: list[bytes] = []


def relay(connection: int, side: int, source: socket.socket, target: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(60000):
            writes.append(bytes([connection, side]) + len(data).to_bytes(2, "big") + data)
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)


def serve(listener: socket.socket, port: int) -> None:
    for connection in range(256):
        ends = [listener.accept()[0], socket.create_connection((HOST, port))]
        for side in (0, 1):
            threading.Thread(target=relay, args=(connection, side, ends[side], ends[1 - side]), daemon=True).start()


def use_redis(protocol: int) -> None:
    client = redis.Redis(HOST, PROXY, protocol=protocol)
    client.flushall()
    client.xgroup_create("orders", "billing", mkstream=True)
    client.xadd("orders", {"id": "a", "sum": 5}, id="1-1", maxlen=100)
    with client.pipeline() as both:
        both.xadd("orders", {"id": "b"}, id="1-2").set("other", 1).lpush("jobs", "c", "d", "e", "f").execute()
    with contextlib.suppress(redis.ResponseError):
        client.xadd("orders", {"id": "old"}, id="1-1")
    with client.pipeline() as watched, contextlib.suppress(redis.WatchError):
        watched.watch("other")
        client.set("other", 2)
        watched.multi()
        watched.rpush("jobs", "never").execute()
    client.xreadgroup("billing", "one", {"orders": ">"}, count=10, block=10)
    client.xack("orders", "billing", "1-1")
    client.xreadgroup("billing", "one", {"orders": "0"})
    client.xautoclaim("orders", "billing", "two", 0)
    client.xclaim("orders", "billing", "one", 0, ["1-2"], justid=True)
    client.xread({"orders": "1-1"})
    client.brpop(["none", "jobs"], 1)
    with client.pipeline(transaction=False) as plain:
        plain.blmove("jobs", "mine", 1, "RIGHT").lmove("jobs", "mine", "RIGHT").execute()
    client.lrem("mine", 1, "d")
    client.rpoplpush("mine", "jobs")
    client.rpop("jobs", 5)
    client.rpop("jobs")
    subscriber = client.pubsub()
    subscriber.psubscribe("news.*")
    subscriber.get_message(timeout=5)
    client.publish("news.eu", "g")
    subscriber.get_message(timeout=5)


async def use_nats() -> None:
    client = await nats.connect(f"nats://{HOST}:{PROXY}")
    workers = await client.subscribe("plain", queue="workers")
    await client.publish("plain", b"a", headers={"Trace": "t"})
    await workers.next_msg()
    answer = asyncio.create_task(client.request("plain", b"b"))
    await (await workers.next_msg()).respond(b"done")
    await answer
    stream = client.jetstream()
    await stream.add_stream(name="ORDERS", subjects=["orders.*"], max_msg_size=100)
    for body in (b"c", b"d", b"d"):
        await stream.publish("orders.new", body, headers={"Nats-Msg-Id": body.decode()})
    for subject, body in (("nobody", b"e"), ("orders.new", b"f" + b"." * 200)):
        with contextlib.suppress(nats.errors.Error):
            await stream.publish(subject, body)
    puller = await stream.pull_subscribe("orders.*", "billing")
    first, second = await puller.fetch(2)
    await first.in_progress()
    await first.ack_sync()
    await second.nak()
    await (await puller.fetch(1))[0].term()
    with contextlib.suppress(asyncio.TimeoutError):
        await puller.fetch(1, timeout=0.2)
    for policy in (AckPolicy.ALL, AckPolicy.NONE):
        pushed = await stream.subscribe("orders.*", durable=policy.value, config=ConsumerConfig(ack_policy=policy))
        last = [await pushed.next_msg() for _ in range(2)][-1]
        if policy == AckPolicy.ALL:
            await last.ack()
    await (await stream.create_key_value(bucket="state")).put("key", b"g")
    await client.close()


def use_amqp() -> None:
    connection = pika.BlockingConnection(pika.ConnectionParameters(HOST, PROXY))
    plain, confirming, transactional = (connection.channel() for _ in range(3))
    plain.queue_declare("orders", durable=True, arguments={"x-dead-letter-exchange": "amq.fanout"})
    plain.queue_declare("mails", durable=True)
    plain.queue_bind("orders", "amq.topic", "order.*")
    plain.basic_publish("", "mails", b"a")
    confirming.confirm_delivery()
    headers = {"task": "bill", "tries": -1, "args": [7, {"deep": True}]}
    properties = pika.BasicProperties(delivery_mode=2, message_id="m1", headers=headers, timestamp=1, app_id="shop")
    confirming.basic_publish("amq.topic", "order.new", b"b" + b"." * 200_000, properties, mandatory=True)
    with contextlib.suppress(pika.exceptions.UnroutableError):
        confirming.basic_publish("amq.topic", "nobody", b"c", mandatory=True)
    transactional.tx_select()
    transactional.basic_publish("", "orders", b"never")
    transactional.tx_rollback()
    for body in (b"d", b"e"):
        transactional.basic_publish("", "orders", body)
    transactional.tx_commit()
    deliveries = plain.consume("orders")
    tags = [next(deliveries)[0].delivery_tag for _ in range(3)]
    plain.basic_ack(tags[1], multiple=True)
    plain.basic_nack(tags[2], requeue=True)
    plain.basic_reject(next(deliveries)[0].delivery_tag, requeue=False)
    tag = transactional.basic_get("mails")[0].delivery_tag
    transactional.basic_ack(tag)
    transactional.tx_rollback()
    transactional.basic_reject(tag, requeue=False)
    transactional.tx_commit()
    confirming.basic_publish("", "mails", b"f")
    plain.basic_get("mails", auto_ack=True)
    with contextlib.suppress(pika.exceptions.ChannelClosedByBroker):
        confirming.basic_publish("missing", "", b"g")
    connection.close()


def use_kafka() -> None:
    servers = {"bootstrap.servers": f"{HOST}:{PROXY}"}
    admin = AdminClient(servers)
    admin.create_topics([NewTopic("orders", 2, config={"max.message.bytes": "900"})])["orders"].result()
    for codec, acks in (("none", 1), ("gzip", -1), ("snappy", -1), ("lz4", -1), ("zstd", 0)):
        producer = kafka.Producer(servers | {"compression.type": codec, "acks": acks, "linger.ms": 100})
        for number in (1, 2):
            producer.produce("orders", f"{codec}{number}".ljust(300, "."), "k", partition=0, headers={"h": "v"})
        producer.flush()
    producer = kafka.Producer(servers)
    producer.produce("orders", "large".ljust(1000, "."), partition=0)
    producer.flush()
    consumer = kafka.Consumer(servers | {"group.id": "billing", "enable.auto.commit": False})
    producer = kafka.Producer(servers | {"transactional.id": "relay"})
    producer.init_transactions()
    for body in ("aborted", "committed"):
        producer.begin_transaction()
        producer.produce("orders", body, partition=1)
        producer.flush()
        if body == "aborted":
            producer.abort_transaction()
        else:
            offsets = [kafka.TopicPartition("orders", 0, 1)]
            producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
            producer.commit_transaction()
    # It begins in the middle of the first batch.
    consumer.assign([kafka.TopicPartition("orders", 0), kafka.TopicPartition("orders", 1, 0)])
    assert len(consumer.consume(10, 30)) == 10
    for _ in range(2):
        consumer.commit(offsets=[kafka.TopicPartition("orders", 0, 10)], asynchronous=False)
    consumer.close()


def use_java() -> None:
    jars = f"{os.environ['KAFKA_HOME']}/*"
    subprocess.run(["java", "-cp", jars, HERE / "Clients.java", f"{HOST}:{PROXY}"], check=True)


name = sys.argv[1]
threading.Thread(target=serve, args=(socket.create_server((HOST, PROXY)), int(sys.argv[2])), daemon=True).start()
{
    "redis-resp2": lambda: use_redis(2),
    "redis-resp3": lambda: use_redis(3),
    "nats": lambda: asyncio.run(use_nats()),
    "amqp": use_amqp,
    "kafka": use_kafka,
    "kafka-java": use_java,
}[name]()
time.sleep(0.2)
(HERE / f"{name}.gz").write_bytes(gzip.compress(b"".join(writes), mtime=0))
