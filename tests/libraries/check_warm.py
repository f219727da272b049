"""Shows that forks of a warm process are like new processes for each of the WARM_LIBRARIES.

It is a program for the environment of `scripts/libraries`. To try another library, add it to USES, too.
"""

import gc
import os
import pickle
import random
import sys
from collections import Counter
from pathlib import Path

import pymw
from pymw_worker import names
from pymw_worker.task_process import warm_process

# For each library: its imports, an expression with a fixed value, and one that draws unseeded numbers.
USES = {
    "numpy": ("numpy.random", "numpy.linalg.inv([[1, 2], [3, 5]])", "numpy.random.random()"),
    "scipy": ("scipy.stats", "scipy.stats.norm.cdf(1)", "scipy.stats.norm.rvs()"),
    "pandas": (
        "pandas",
        "pandas.Series(list('aba'), dtype='string[pyarrow]').value_counts()",
        "pandas.Series(range(50)).sample(20)",
    ),
    "sklearn": (
        "sklearn.cluster, sklearn.datasets, sklearn.ensemble",
        "sklearn.cluster.KMeans(2, random_state=1).fit(numpy.arange(999.0)[:, None]).labels_",  # with OpenMP
        "sklearn.ensemble.HistGradientBoostingRegressor(max_iter=2, max_features=0.2)"
        ".fit(*sklearn.datasets.make_regression(random_state=1)).predict(numpy.eye(100))",
    ),
    "skimage": (
        "skimage.filters, skimage.io, skimage.util",
        "skimage.filters.sobel(numpy.eye(4))",
        "skimage.util.random_noise(numpy.eye(6))",
    ),
    "networkx": (
        "networkx",
        "networkx.pagerank(networkx.path_graph(4))",
        "networkx.gnp_random_graph(12, 0.5).edges, networkx.random_layout(range(2))",
    ),
    "xarray": ("xarray", "xarray.DataArray([1, 2]).sum()", "xarray.backends.locks.SerializableLock().token"),
}
IMPORTS = "import " + ", ".join(modules for modules, _, _ in USES.values())
# Python's own modules and numpy.f2py read the first ones for paths and dates. scikit-learn only gives
# defaults to the last.
WITHOUT_EFFECT = ("HOME", "PYTHONDOCS", "PYTHONUSERBASE", "_PYTHON_", "SOURCE_DATE_EPOCH", "PYMW_", "KMP_")
# By mistake, scipy 1.18 looks for its own folder odr in the current one. `import scipy.odr` works either way.
FILES_WITHOUT_EFFECT = {"odr"}
# Generators that forks share, but never draw from. joblib's for names of semaphores is replaced in a fork.
# The other two are default arguments of scikit-learn's private TreeGrower and Splitter.
UNUSED_GENERATORS = 3


def watched_import(namespace):
    """Import the libraries; return the variables that they read, and the user's files that they look for."""
    variables, paths = set(), set()
    read, stat = type(os.environ).__getitem__, os.stat

    def noting_read(self, name):
        if sys._getframe(1).f_code.co_name != "__iter__":
            variables.add(os.fsdecode(name))
        return read(self, name)

    def noting_stat(path, **options):
        paths.add(path)
        return stat(path, **options)

    sys.addaudithook(lambda event, arguments: event == "open" and paths.add(arguments[0]))
    type(os.environ).__getitem__, os.stat = noting_read, noting_stat
    exec(IMPORTS, namespace)
    type(os.environ).__getitem__, os.stat = read, stat
    absolute = [str(Path.cwd() / os.fsdecode(path)) for path in paths if not isinstance(path, int)]
    folders = f"{Path.cwd()}/", f"{Path.home()}/"
    return variables, [path for path in absolute if path.startswith(folders)]


def generator_states():
    """Return the states of all generators of random numbers in this process."""
    import numpy

    gc.unfreeze()
    states = []
    for each in gc.get_objects():
        if type(each) is random.Random:
            states.append(each.getstate())
        elif issubclass(type(each), numpy.random.BitGenerator):
            states.append(each.state)
    return Counter(map(pickle.dumps, states))


def probe():
    facts = {"preloaded": set(USES).intersection(sys.modules)}
    namespace = {}
    facts["variables"], facts["files"] = watched_import(namespace)
    facts["states"] = generator_states()
    facts["values"] = [repr(eval(value, namespace)) for _, value, _ in USES.values()]
    facts["drawn"] = {name: repr(eval(draw, namespace)) for name, (_, _, draw) in USES.items()}
    facts["later_states"] = generator_states()
    facts["allocator"] = os.environ.get("JE_ARROW_MALLOC_CONF")
    facts["has_one_main"] = sys.modules["__mp_main__"] is sys.modules["__main__"]
    return facts


def main():
    assert set(USES) == set(names.WARM_LIBRARIES)
    with pymw.Master("generic") as master:
        calls = [master.submit(probe).result(300) for _ in range(4)]
    new, other_new, fork, other_fork = calls
    preloaded = [call["preloaded"] for call in calls]
    assert preloaded == [set(), set(), set(USES), set(USES)], preloaded
    for fact in ("values", "allocator", "has_one_main"):
        assert fork[fact] == other_fork[fact] == new[fact], fact
    for name in USES:
        assert fork["drawn"][name] != other_fork["drawn"][name], name
    with_fixed_seeds = new["states"] & other_new["states"]
    repeated = (fork["states"] & other_fork["states"]) - with_fixed_seeds
    assert repeated.total() == UNUSED_GENERATORS, repeated.total()
    assert repeated <= fork["later_states"]
    assert "SKLEARN_ASSUME_FINITE" in new["variables"]
    known = warm_process._READ_AT_IMPORT + WITHOUT_EFFECT
    unwatched = [name for name in new["variables"] if not name.startswith(known)]
    assert not unwatched, unwatched
    assert {Path(path).name for path in new["files"]} <= FILES_WITHOUT_EFFECT, new["files"]


if __name__ == "__main__":
    main()
