# mypy: disable-error-code="import-not-found"
from django.db import models


class Author(models.Model):
    name = models.TextField()


class Book(models.Model):
    author = models.ForeignKey(Author, models.CASCADE)
    title = models.TextField()
    year = models.IntegerField()
    borrower = models.TextField(null=True)
