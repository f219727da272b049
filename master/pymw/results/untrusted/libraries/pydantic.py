"""pydantic: a model is its fields. As with dataclasses, no validator runs."""

from typing import Any

from pymw.results.untrusted.classes import named, set_attributes

_SLOTS = ("__pydantic_extra__", "__pydantic_fields_set__", "__pydantic_private__")


def _model(made: Any, state: Any) -> None:
    attributes = named(type(made), state)
    fields = attributes.pop("__dict__", None)
    set_attributes(made, (fields, dict.fromkeys(_SLOTS) | attributes))


DATA = {"pydantic._internal._model_construction.ModelMetaclass", "pydantic.root_model._RootModelMetaclass"}
STATES = {"pydantic.main.BaseModel": _model}
