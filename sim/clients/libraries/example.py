"""A client that makes each kind of promise. Variables stand in for the service, and the argument names its bug."""

import sys
import time

import hogwash

bug = sys.argv[-1]

balance = 0
for number in range(3):
    with hogwash.add("balance", 10):
        balance += 0 if bug == "lost-update" and number == 1 else 10
hogwash.read("balance").sum(balance)

# A number is read, and written back with one more. Nothing says what a write replaces.
likes = 0
for number in range(12):
    found = likes - 1 if bug == "overwritten" and number == 8 else likes
    if number:
        hogwash.read("likes").found(f"{found} likes")
    likes = found + 1
    with hogwash.write("likes", f"{likes} likes"):
        time.sleep(0.01)
hogwash.read("likes").found(f"{likes} likes")

owner = None
for user in ("ann", "bob"):
    with hogwash.compare_and_set("seat", None, user) as booking:
        if owner is None or bug == "both-win":
            owner = user
        else:
            booking.not_written()

with hogwash.write("name", "first"):
    name: str | None = "first"
with hogwash.write("name", "second") as write:
    name = "second" if bug == "failed-write-stays" else name
    write.not_written()
hogwash.read("name").found(name)
time.sleep(0.1)
with hogwash.delete("name"):
    name = name if bug == "undone-deletion" else None
time.sleep(2)
hogwash.read("name").found(name)

for number in range(3):
    job = hogwash.submit()
    job.acknowledge()
    time.sleep(0.1)
    if not (bug == "dropped-job" and number == 1):
        hogwash.done(job.id)

charges = 2 if bug == "charged-twice" else 1
hogwash.check("each order is charged once", charges == 1, f"order 7 has {charges} charges")
# Jobs need time before they count as lost.
time.sleep(12)
