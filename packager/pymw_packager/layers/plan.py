"""The environment that each platform of a project gets for a task."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING

from pymw_worker.formats import bundle, container
from pymw_worker.layers import listing

if TYPE_CHECKING:
    from pymw_packager.layers.store import Layer

_ANY_PYTHON = "3.8-"  # that can unpack layers


@dataclass(frozen=True)
class Environment:
    """The environment of one platform's tasks.

    Attributes:
        minor: the version of Python.
        python: the layer with it; None if the app version or the volunteer has it.
        layers: those with packages.
        versions: of the packages, by name.
        is_made: whether it is what the task wants; otherwise it is whatever the app version has.
        private: the names of the packages in its layers that are not proved to be public.
        replaces_volunteers_python: whether `python` is there only because a volunteer's may have other bits.
    """

    minor: str
    python: Layer | None = None
    layers: Sequence[Layer] = ()
    versions: Mapping[str, str] = field(default_factory=dict)
    is_made: bool = False
    private: Sequence[str] = ()
    replaces_volunteers_python: bool = False

    @property
    def all_layers(self) -> list[Layer]:
        """All layers that a computer downloads, the Python's first."""
        return [*filter(None, [self.python]), *self.layers]


@dataclass(frozen=True)
class Plan:
    """The environments of all platforms.

    Attributes:
        platforms: the environment of each; others get no tasks. If it is empty, tasks go without layers.
        is_provisional: whether the network or the disk has kept a platform out for now.
        without_layers: the only platforms that get the task, if it needs packages and none gets layers.
        uses_app_version: whether the task then takes its packages from the app versions.
    """

    platforms: Mapping[str, Environment] = field(default_factory=dict)
    is_provisional: bool = False
    without_layers: tuple[str, ...] = ()
    uses_app_version: bool = field(default=False, compare=False)

    @property
    def runs_on(self) -> tuple[str, ...]:
        """The only platforms that get the task; empty if all do."""
        return tuple(self.platforms) or self.without_layers

    @cached_property
    def lines(self) -> frozenset[str]:
        """A line for each of these platforms, which changes with what that platform gets."""
        return frozenset(self.fact.splitlines() or self.without_layers)

    @property
    def brings_python(self) -> bool:
        """Whether some computers get the task's version of Python as a layer, whichever they have."""
        return any(each.python and not each.replaces_volunteers_python for each in self.platforms.values())

    @cached_property
    def disk(self) -> int:
        """The most bytes that a computer needs for its layers."""
        sizes = [sum(layer.disk for layer in each.all_layers) for each in self.platforms.values()]
        return max(sizes, default=0)

    @cached_property
    def users(self) -> dict[Layer, tuple[str, ...]]:
        """Return each layer, with the platforms that get it."""
        return {
            layer: tuple(name for name, other in self.platforms.items() if layer in other.all_layers)
            for each in self.platforms.values()
            for layer in each.all_layers
        }

    @cached_property
    def fact(self) -> str:
        """The text of the code bundle's fact `layers`: a line for each platform."""
        return "\n".join(
            listing.Entry(
                name,
                each.minor,
                each.python.sha256 if each.python else "",
                [layer.sha256 for layer in each.layers],
                [f"{name}=={version}" for name, version in sorted(each.versions.items())],
            ).line()
            for name, each in self.platforms.items()
        )

    def launchers_python(self, pythons: str) -> str:
        """Return the versions of Python that may start the worker, given those that can run the task."""
        return _ANY_PYTHON if self.brings_python else pythons

    def added_to(self, code: bytes, modules: Mapping[str, bytes]) -> bytes:
        """Return a code bundle with the list of the layers, and with more files beside its modules."""
        box = container.read(code, bundle.KIND)
        facts = dict(box.facts)
        if self.platforms:
            facts[listing.FACT] = self.fact
        # A volunteer's Python may have the same packages, but a pickled function does not see these.
        if self.platforms or (self.uses_app_version and facts["form"] == bundle.PICKLE):
            facts["imports"] = ",".join(
                sorted({*facts.get("imports", "").split(","), listing.NO_MODULE} - {""})
            )
        members = {bundle.MODULES + path: content for path, content in modules.items()}
        return bytes(
            container.pack(bundle.KIND, facts, members | {name: box.read(name) for name in box.members})
        )
