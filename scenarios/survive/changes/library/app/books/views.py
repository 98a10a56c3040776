# mypy: disable-error-code="import-not-found"
"""A library that lends books."""

import json

from django.http import HttpRequest, JsonResponse
from django.shortcuts import get_object_or_404
from django.urls import path
from django.views.decorators.http import require_GET, require_POST

from .models import Author, Book


def shown(book: Book) -> dict[str, object]:
    return {"id": book.id, "title": book.title, "year": book.year, "borrower": book.borrower}


def add_author(request: HttpRequest) -> JsonResponse:
    return JsonResponse({"id": Author.objects.create(name=json.loads(request.body)["name"]).id}, status=201)


def show_author(request: HttpRequest, pk: int) -> JsonResponse:
    author = get_object_or_404(Author, pk=pk)
    return JsonResponse({"name": author.name, "books": [shown(book) for book in author.book_set.order_by("id")]})


def add_book(request: HttpRequest, pk: int) -> JsonResponse:
    data = json.loads(request.body)
    book = get_object_or_404(Author, pk=pk).book_set.create(title=data["title"], year=data["year"])
    return JsonResponse(shown(book), status=201)


def show_book(request: HttpRequest, pk: int) -> JsonResponse:
    return JsonResponse(shown(get_object_or_404(Book, pk=pk)))


def lend(request: HttpRequest, pk: int) -> JsonResponse:
    Book.objects.filter(pk=pk).update(borrower=json.loads(request.body)["borrower"])
    return show_book(request, pk)


urlpatterns = [
    path("authors", require_POST(add_author)),
    path("authors/<int:pk>", require_GET(show_author)),
    path("authors/<int:pk>/books", require_POST(add_book)),
    path("books/<int:pk>", require_GET(show_book)),
    path("books/<int:pk>/lend", require_POST(lend)),
]
