# mypy: disable-error-code="import-not-found"
"""The history of chats, in the sessions of the Agents SDK. No model is called."""

import os
from typing import Any

from agents.extensions.memory import SQLAlchemySession
from fastapi import FastAPI, HTTPException
from sqlalchemy.ext.asyncio import create_async_engine

app = FastAPI(openapi_url=None)
engine = create_async_engine(os.environ["DATABASE_URL"].replace("postgresql:", "postgresql+asyncpg:"))


@app.post("/chats/{chat}/messages", status_code=201)
async def add(chat: str, message: dict[str, str]) -> dict[str, str]:
    await SQLAlchemySession(chat, engine=engine).add_items([message])
    return message


@app.get("/chats/{chat}/messages")
async def messages(chat: str) -> Any:
    return await SQLAlchemySession(chat, engine=engine).get_items()


@app.post("/chats/{chat}/undo")
async def undo(chat: str) -> Any:
    if message := await SQLAlchemySession(chat, engine=engine).pop_item():
        return message
    raise HTTPException(404)


@app.delete("/chats/{chat}", status_code=204)
async def clear(chat: str) -> None:
    await SQLAlchemySession(chat, engine=engine).clear_session()
