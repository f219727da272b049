"""Notices whether a repeated call draws from an unseeded generator of `random` or numpy.

Repetitions cannot tell: `random.random() < 0.02` is often the same twenty times. So the message about such a
difference names that chance. In doubt, a call has drawn.
"""

from __future__ import annotations

import functools
import importlib.util
import os
import pickle
import random
import sys
from collections.abc import Callable
from typing import Any

from pymw.spot_checks.uses import is_importing_library

_MAX_GENERATORS = 1000  # that are kept to see whether they get used
_NUMPY = "numpy.random"
# The names of temporary files are not the call's numbers, and a pickle sets the state of what it makes.
_HARMLESS_MAKERS = ("tempfile", "numpy.random._pickle")


class _Generator:
    """A generator whose state shows whether it has been used while it had no seed."""

    def __init__(self, get_state: Callable[[], object]) -> None:
        self._get_state = get_state
        self._unseeded = get_state()
        self._is_seeded = self._has_drawn = False

    def has_drawn(self) -> bool:
        return self._has_drawn or (not self._is_seeded and self._get_state() != self._unseeded)

    def change(self, setter: Callable[..., Any], /, *args: Any, **kwargs: Any) -> None:
        """Call a function that sets the seed or the state."""
        self.remember_draws()
        setter(*args, **kwargs)
        state = self._get_state()
        if _lacks_seed(args, kwargs):
            self._unseeded = state
        self._is_seeded = state != self._unseeded  # a call may restore the state that it has found

    def overlook_draws(self) -> None:
        """Forget the draws since the last call of `remember_draws`."""
        if not self._is_seeded:
            self._unseeded = self._get_state()

    def remember_draws(self) -> None:
        """Note whether it has been used so far."""
        self._has_drawn = self.has_drawn()

    def follow(self, module: Any, name: str) -> None:
        """Replace a module's function that sets the seed or the state."""
        setter = getattr(module, name)
        setattr(module, name, functools.wraps(setter)(functools.partial(self.change, setter)))


def _lacks_seed(args: tuple[Any, ...], kwargs: dict[str, Any]) -> bool:
    given = [*args, *(value for name, value in kwargs.items() if name != "version")]
    return not given or given[0] is None


def _is_harmless() -> bool:
    """Return whether a library asks for entropy for its own purposes."""
    frame: Any = sys._getframe()
    while frame.f_back and frame.f_globals.get("__name__") in (__name__, "random"):
        frame = frame.f_back
    return frame.f_globals.get("__name__") in _HARMLESS_MAKERS or is_importing_library()


def _instruction() -> tuple[int, int] | None:
    """Return where the caller's caller is."""
    frame = sys._getframe(1).f_back
    return None if frame is None else (id(frame), frame.f_lasti)


class _Entropy(int):
    """The seed of a generator of numpy that was given none. Its compiled classes cannot be watched.

    RandomState(42) asks for such a seed, too, but drops it before it returns.
    """

    watch: Watch
    made_at: object

    def __del__(self) -> None:
        if _instruction() == self.made_at:
            self.watch.entropies -= 1

    def __reduce_ex__(self, protocol: object) -> tuple[Any, ...]:
        return int, (int(self),)


class Watch:
    """Watches this process's generators from now on.

    Attributes:
        entropies: How often the system's entropy has gone into a generator whose use cannot be seen.
    """

    def __init__(self) -> None:
        self.entropies = 0
        self._generators: dict[int, _Generator] = {}
        module: Any = random
        shared = self._generators[id(module._inst)] = _Generator(random.getstate)
        for name in ("seed", "setstate"):
            shared.follow(random, name)
            self._follow_instances(name)
        module._urandom = self._urandom  # for SystemRandom
        self._overlook_imports()
        if _NUMPY in sys.modules:
            self._follow_numpy(sys.modules[_NUMPY])
        else:  # importing it now would slow each check, and precede the variables that a call sets for it
            sys.meta_path.insert(0, self)

    def has_drawn(self) -> bool:
        """Return whether an unseeded generator may have been used."""
        return bool(self.entropies) or any(each.has_drawn() for each in list(self._generators.values()))

    def _overlook_imports(self) -> None:
        """Ignore what an installed library draws while it is imported, as jax does for its pauses."""
        bootstrap: Any = sys.modules["importlib._bootstrap"]
        load = bootstrap._load_unlocked

        def load_and_overlook(spec: Any) -> Any:
            if "-packages/" not in str(spec.origin):
                return load(spec)
            for generator in list(self._generators.values()):
                generator.remember_draws()
            bootstrap._load_unlocked = load  # the library's own imports need no further look
            try:
                return load(spec)
            finally:
                bootstrap._load_unlocked = load_and_overlook
                for generator in list(self._generators.values()):
                    generator.overlook_draws()

        bootstrap._load_unlocked = load_and_overlook

    def _follow_instances(self, name: str) -> None:
        original = getattr(random.Random, name)

        @functools.wraps(original)
        def setter(instance: random.Random, /, *args: Any, **kwargs: Any) -> None:
            if generator := self._generators.get(id(instance)):
                generator.change(functools.partial(original, instance), *args, **kwargs)
                return
            original(instance, *args, **kwargs)
            if _lacks_seed(args, kwargs) and not _is_harmless():
                if len(self._generators) < _MAX_GENERATORS:
                    get_state = functools.partial(random.Random.getstate, instance)
                    self._generators[id(instance)] = _Generator(get_state)
                else:
                    self.entropies += 1

        setattr(random.Random, name, setter)

    def _urandom(self, size: int) -> bytes:
        if not _is_harmless():
            self.entropies += 1
        return os.urandom(size)

    def find_spec(self, name: str, path: object = None, target: object = None) -> Any:
        """As a finder on sys.meta_path, watch numpy.random as soon as it is imported."""
        if name != _NUMPY:
            return None
        sys.meta_path.remove(self)
        try:
            spec: Any = importlib.util.find_spec(name)
        finally:
            sys.meta_path.insert(0, self)  # a search need not lead to an import
        execute = spec.loader.exec_module

        def execute_and_follow(module: Any) -> None:
            execute(module)
            self._follow_numpy(module)

        spec.loader.exec_module = execute_and_follow  # a module in a directory has its own loader
        return spec

    def _follow_numpy(self, module: Any) -> None:
        shared = self._generators[id(module)] = _Generator(lambda: pickle.dumps(module.get_state(False)))
        for name in ("seed", "set_state"):
            shared.follow(module, name)
        module.bit_generator.randbits = self._new_entropy

    def _new_entropy(self, bits: int) -> int:
        number = int.from_bytes(os.urandom(bits // 8), "little")
        if _is_harmless():
            return number
        entropy = _Entropy(number)
        entropy.watch, entropy.made_at = self, _instruction()
        self.entropies += 1
        return entropy
