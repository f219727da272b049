"""pymw_setup --alike and plan classes: BOINC's settings for them reach all applications of a project."""

from __future__ import annotations

from pathlib import Path

from pymw.boinc.protocol import project_facts

from tests.stock.fresh_project import QUICK, FreshProject

# The applications for single platforms count as pymw, and must agree with it.
KINDS = """
SELECT DISTINCT SUBSTRING_INDEX(name, '_on_', 1), homogeneous_redundancy, homogeneous_app_version FROM app
WHERE NOT deprecated ORDER BY 1"""


def add_application(project: FreshProject) -> None:
    project.database.change("INSERT INTO app (name, user_friendly_name) VALUES (%s, 'Other')", ("other",))


def agreements(project: FreshProject) -> tuple[str, ...]:
    return project_facts.read(project.home.facts).agreements


def test_beside_another_application_the_feeder_still_runs(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    """BOINC's feeder says "You must use --allapps if apps have different HR", and ends."""
    add_application(fresh_project)
    tasks = tmp_path / "tasks"
    output = fresh_project.setup("-p", tasks, "--key", key, "--alike", *QUICK)
    assert "feeder now has --allapps" in output
    assert "feeder -d 3 --allapps" in fresh_project.home.daemons
    assert fresh_project.database.rows(KINDS) == [("other", 0, 0), ("pymw", 1, 1)]
    assert agreements(fresh_project) == ("alike",)
    checked = fresh_project.setup("--check", status=None)
    assert "Macs with Apple's processors get none" in checked and "feeder exits" not in checked

    config = fresh_project.folder / "config.xml"
    config.write_text(config.read_text(encoding="utf-8").replace("--allapps", ""), encoding="utf-8")
    assert "and it has no --allapps" in "\n".join(fresh_project.faults()), "as an earlier version left it"
    fresh_project.setup("-p", tasks)
    assert "feeder -d 3 --allapps" in " ".join(" ".join(line.split()) for line in fresh_project.home.daemons)

    fresh_project.setup("-p", tasks, "--no-alike")
    assert fresh_project.database.rows(KINDS) == [("other", 0, 0), ("pymw", 0, 0)]
    assert agreements(fresh_project) == ()


def test_a_setting_for_all_applications_is_enough(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    """BOINC's feeder says "You can specify HR at global or app level, but not both", and ends."""
    tasks, config = tmp_path / "tasks", fresh_project.folder / "config.xml"
    fresh_project.setup("-p", tasks, "--key", key, "--alike", *QUICK)
    text = config.read_text(encoding="utf-8")
    text = text.replace("<config>", "<config><homogeneous_redundancy>2</homogeneous_redundancy>")
    config.write_text(text, encoding="utf-8")
    assert "both in config.xml and for an application" in "\n".join(fresh_project.faults())
    fresh_project.setup("-p", tasks)
    assert fresh_project.database.rows(KINDS) == [("pymw", 0, 1)]
    assert "feeder exits" not in "\n".join(fresh_project.faults())
    fresh_project.setup("-p", tasks, "--alike")
    assert fresh_project.database.rows(KINDS) == [("pymw", 0, 1)]
    assert agreements(fresh_project) == ("alike",)


def test_a_first_plan_class_takes_none_from_other_applications(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    """BOINC uses its built-in plan classes only if plan_class_spec.xml does not exist."""
    add_application(fresh_project)
    version = (
        "INSERT INTO app_version (appid, version_num, platformid, xml_doc, plan_class) "
        "SELECT id, 1, 1, '', 'mt' FROM app WHERE name = %s"
    )
    fresh_project.database.change(version, ("other",))
    options = "-p", tmp_path / "tasks", "--key", key, "--cores", 2, *QUICK
    before = fresh_project.fingerprint()
    assert "the plan class mt, which BOINC knows only" in fresh_project.setup(*options, status=2)
    assert fresh_project.fingerprint() == before
    spec = fresh_project.folder / "plan_class_spec.xml"
    spec.write_text("<plan_classes><plan_class><name>mt</name></plan_class></plan_classes>", "utf-8")
    fresh_project.setup(*options)
    text = spec.read_text(encoding="utf-8")
    assert "<name>mt</name>" in text and "<name>pymw_mt2</name>" in text
