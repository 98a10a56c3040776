# mypy: disable-error-code="import-not-found"
from django.db import migrations, models


class Migration(migrations.Migration):
    operations = [
        migrations.CreateModel("Author", [("id", models.AutoField(primary_key=True)), ("name", models.TextField())]),
        migrations.CreateModel(
            "Book",
            [
                ("id", models.AutoField(primary_key=True)),
                ("author", models.ForeignKey("books.Author", models.CASCADE)),
                ("title", models.TextField()),
                ("year", models.IntegerField()),
                ("borrower", models.TextField(null=True)),
            ],
        ),
    ]
