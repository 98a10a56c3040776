# mypy: disable-error-code="import-not-found"
import sqlalchemy as sa
from alembic import op

revision = "1"
down_revision = None


def upgrade() -> None:
    op.create_table(
        "tasks",
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("title", sa.Text, nullable=False),
        sa.Column("assignee", sa.Text),
        sa.Column("done", sa.Boolean, nullable=False, server_default="false"),
    )
