"""Records which columns take their values from a sequence."""

import unicodedata
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any, overload

from django.apps import apps
from django.core.exceptions import ImproperlyConfigured
from django.db import models
from django.db.backends.utils import truncate_name

from ._catalog import AnyField
from ._settings import MANUAL, names, validate

if TYPE_CHECKING:
    _BigIntegerField = models.BigIntegerField[int, int]
else:
    _BigIntegerField = models.BigIntegerField

# PostgreSQL's limit for a name, which is the lowest of the supported databases.
_MAX_NAME = 63


@dataclass(frozen=True)
class Column:
    """A field that a sequence fills. `per` names the field that holds the key, if there is one."""

    model: type[models.Model]
    name: str
    declared_sequence: str | None
    buffered: bool = False
    per: str | None = None

    @cached_property
    def field(self) -> AnyField:
        """The model's field."""
        return next(each for each in self.model._meta.fields if each.name == self.name)

    @cached_property
    def sequence(self) -> str:
        """The declared name of the sequence, or else the default one."""
        if self.declared_sequence is not None:
            return self.declared_sequence
        return _table_name(self.model) + (f"_{self.field.column}" if self.per else "")


# The declarations in the code, and those of `LSEQ["APPS"]`. Looking them up by table also finds
# them for other models of that table.
DECLARED: dict[str, list[Column]] = {}
_FROM_APPS: dict[str, Column] = {}


def declaration(field: AnyField) -> Column | None:
    """Returns the declaration of a field's column. The code overrides the setting."""
    table = field.model._meta.db_table
    for each in (*reversed(DECLARED.get(table, ())), _FROM_APPS.get(table)):
        if each and each.field.column == field.column:
            if each.name == field.name:
                return each
            return replace(each, model=field.model, name=field.name)
    return None


def all_columns() -> list[Column]:
    """Returns the declaration that applies to each declared column."""
    every = [*_FROM_APPS.values(), *(each for table in DECLARED.values() for each in table)]
    return list({(each.model._meta.db_table, each.field.column): each for each in every}.values())


def concrete_models() -> list[type[models.Model]]:
    """Returns the installed models that have a SQL table, including many-to-many tables."""
    installed = apps.get_models(include_auto_created=True)
    return [each for each in installed if issubclass(each, models.Model) and not each._meta.proxy]


def declare_apps() -> None:
    """Declares every key that the database would generate in the apps of `LSEQ["APPS"]`."""
    validate()
    labels, excluded = names("APPS"), names("EXCLUDED_TABLES") + names("READ_ONLY_TABLES")
    for model in concrete_models():
        meta = model._meta
        is_selected = ("*" in labels or meta.app_label in labels) and meta.db_table not in excluded
        is_generated = isinstance(meta.pk, models.AutoField) and not meta.pk.has_default()
        if is_selected and is_generated and meta.managed:
            _FROM_APPS[meta.db_table] = Column(model, meta.pk.name, None, buffered=True)


@overload
def lseq_id[M: type[models.Model]](sequence: M, /) -> M: ...
@overload
def lseq_id[M: type[models.Model]](
    sequence: str | None = None, *, buffered: bool = True
) -> Callable[[M], M]: ...
def lseq_id[M: type[models.Model]](
    sequence: M | str | None = None, *, buffered: bool = True
) -> M | Callable[[M], M]:
    """A class decorator that gives a model's new rows their primary key from a sequence.

    It changes neither the model's fields nor an existing table. A row that has a key keeps it.

    Args:
        sequence: The name of the sequence. It defaults to the name of the table, as in the plan
            of `lseq migrate`.
        buffered: Whether to take IDs from memory, instead of making a request for each insert.
    """

    def declare(model: M) -> M:
        if not issubclass(model, models.Model):
            raise ImproperlyConfigured(
                f"`@lseq_id` needs a model with a SQL table, which {model.__name__} is not; for a "
                f"Cassandra model, assign the ID in `save()`: {MANUAL}/python.md#cqlengine"
            )
        meta = model._meta
        if meta.abstract:
            raise ImproperlyConfigured(
                f"{meta.label} is abstract and has no table; put `@lseq_id` on its subclasses"
            )
        key = meta.pk
        if not isinstance(key, models.IntegerField) or key.has_default():
            raise ImproperlyConfigured(
                f"`@lseq_id` needs an integer primary key without a default, which {meta.label} "
                "does not have; if the model inherits its key, decorate its parent instead"
            )
        name = sequence if isinstance(sequence, str) else None
        _add(Column(model, key.name, name, buffered))
        return model

    return declare if sequence is None or isinstance(sequence, str) else declare(sequence)


class NumberField(_BigIntegerField):
    """Numbers new rows separately for each value of another field, from a per-key sequence.

    It adds a unique constraint on the two fields, unless the model has one. Migrations record an
    ordinary BigIntegerField and UniqueConstraint, so they do not depend on this package.

    Args:
        per: The name of a foreign key, or of an integer, text, UUID or date field.
        sequence: The name of the per-key sequence. It defaults to `TABLE_COLUMN`.
        options: The options of a BigIntegerField. `editable` defaults to False.
    """

    def __init__(self, *, per: str, sequence: str | None = None, **options: Any) -> None:
        super().__init__(**{"editable": False, **options})
        if self.has_default():
            raise ImproperlyConfigured(
                "a NumberField gets its value from a sequence; remove `default`"
            )
        self._per = per
        self._sequence = sequence

    def contribute_to_class(
        self, cls: type[models.Model], name: str, private_only: bool = False
    ) -> None:
        """Declares the column and its constraint."""
        super().contribute_to_class(cls, name, private_only)
        meta = cls._meta
        if meta.abstract:
            return
        _add(Column(cls, name, self._sequence or None, per=self._per))
        unique = [*meta.unique_together, *(each.fields for each in meta.total_unique_constraints)]
        # `total_unique_constraints` is cached, and is about to change.
        vars(meta).pop("total_unique_constraints", None)
        if {self._per, name} not in map(set, unique):
            label = truncate_name(f"{_table_name(cls)}_{self.column}_unique", _MAX_NAME)
            constraint = models.UniqueConstraint(fields=[self._per, name], name=label)
            # `makemigrations` reads only the options that are in `original_attrs`.
            meta.constraints = meta.original_attrs["constraints"] = [*meta.constraints, constraint]

    def deconstruct(self) -> tuple[str, str, Any, dict[str, Any]]:
        """Describes the field as a BigIntegerField."""
        name, _, arguments, options = super().deconstruct()
        return name, "django.db.models.BigIntegerField", arguments, options

    def clone(self) -> Any:
        """Returns the BigIntegerField that migrations use."""
        _, _, arguments, options = self.deconstruct()
        return models.BigIntegerField(*arguments, **options)


def _add(column: Column) -> None:
    DECLARED.setdefault(column.model._meta.db_table, []).append(column)


def _table_name(model: type[models.Model]) -> str:
    """Returns the name that `lseq migrate` gives a table: without its schema and quotes."""
    name = model._meta.db_table.rpartition('"."')[2].strip('"` ')
    return unicodedata.normalize("NFC", name)
