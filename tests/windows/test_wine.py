"""The bench's Windows: a fresh one for each test, with its own registry and C:."""

from tests.support.wine import Wine

KEY = "HKCU\\Software\\PyMW test\\Key"


def test_a_windows_program_runs_and_its_exit_status_comes_back(wine: Wine) -> None:
    done = wine.run(["cmd", "/c", "ver & exit 7"])
    assert "Microsoft Windows" in done.stdout
    assert done.returncode == 7


def test_the_registry_keeps_what_was_set_and_a_fresh_windows_lacks_it(wine: Wine) -> None:
    wine.set_registry(KEY, "", "C:\\some where")
    wine.set_registry(KEY, "Name", "C:\\other")
    assert "C:\\some where" in wine.run(["reg", "query", KEY, "/ve"]).stdout
    assert "C:\\other" in wine.run(["reg", "query", KEY, "/v", "Name"]).stdout
    fresh = Wine.create(wine.chroot, wine.prefix.parent / "other")
    assert fresh.run(["reg", "query", KEY, "/ve"]).returncode != 0


def test_paths_mean_the_same_file_on_both_sides(wine: Wine) -> None:
    for path in (wine.c / "a folder" / "file", wine.prefix.parent / "outside"):
        path.parent.mkdir(exist_ok=True)
        path.write_text(f"in {path.name}")
        assert wine.run(["cmd", "/c", "type", wine.path(path)]).stdout == f"in {path.name}"


def test_the_first_programs_of_a_windows_may_start_together(wine: Wine) -> None:
    chosen = (wine.prefix / "wineserver").read_text()
    script = "for n in 1 2 3 4; do wine cmd /c echo $n & done; wait"
    done = wine.chroot.run(["sh", "-c", script], wine.c, wine.environment())
    digits = "".join(done.stdout.split())  # each writes its line end separately, so their lines may mix
    assert sorted(digits) == list("1234"), done.stderr
    assert list((wine.chroot.path / "tmp" / chosen).glob("server-*/lock"))
