# mypy: disable-error-code="import-not-found"
import asyncio

from agents.extensions.memory import SQLAlchemySession

from web import engine

asyncio.run(SQLAlchemySession("none", engine=engine, create_tables=True).get_items())
