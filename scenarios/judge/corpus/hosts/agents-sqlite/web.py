# mypy: disable-error-code="import-not-found"
"""The history of chats, in the Agents SDK's sessions with turns and branches. No model is called."""

import os
from contextlib import closing
from typing import Any

from agents.extensions.memory import AdvancedSQLiteSession
from fastapi import FastAPI

DATABASE = os.environ["DATABASE"]
AdvancedSQLiteSession(session_id="none", db_path=DATABASE, create_tables=True).close()
app = FastAPI(openapi_url=None)


def opened(chat: str) -> closing[Any]:
    return closing(AdvancedSQLiteSession(session_id=chat, db_path=DATABASE))


@app.post("/chats/{chat}/messages", status_code=201)
async def add(chat: str, message: dict[str, str]) -> dict[str, str]:
    with opened(chat) as session:
        await session.add_items([message])
    return message


@app.get("/chats/{chat}/messages")
async def messages(chat: str) -> Any:
    with opened(chat) as session:
        return await session.get_items()


@app.get("/chats/{chat}/turns")
async def turns(chat: str) -> Any:
    with opened(chat) as session:
        return await session.get_conversation_turns()


@app.delete("/chats/{chat}", status_code=204)
async def clear(chat: str) -> None:
    with opened(chat) as session:
        await session.clear_session()
