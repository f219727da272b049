"""The project's figures for Prometheus."""

import re

from tests.embedded.site import Site

METRICS = "/pymw/metrics"
SAMPLE = re.compile(r'([a-z_]+)(?:\{([a-z]+="[a-z_]+")\})? ([0-9.e+]+)')


def test_only_the_owner_s_key_opens_the_metrics(full: Site) -> None:
    for key in ("", full.project.volunteer_key()):
        header = {"Authorization": f"Bearer {key}"} if key else {}
        answer = full.ask("GET", METRICS, headers=header)
        assert answer.status_code == 401 and "pymw_" not in answer.text
        assert answer.headers["WWW-Authenticate"].startswith("Bearer")


def test_metrics_are_in_the_text_format_and_match_the_project(full: Site) -> None:
    answer = full.ask("GET", METRICS, headers={"Authorization": f"Bearer {full.project.owner_key()}"})
    assert answer.status_code == 200
    assert answer.headers["content-type"] == "text/plain; version=0.0.4; charset=utf-8"
    values = {}
    families = answer.text.split("# HELP ")[1:]
    for family in families:
        head, kind, *samples = family.splitlines()
        name = head.split()[0]
        assert re.fullmatch(f"# TYPE {name} (gauge|counter)", kind)
        for sample in samples:
            match = SAMPLE.fullmatch(sample)
            assert match and match[1] == name
            values[name, match[2]] = float(match[3])
    counts = full.project.counts()
    assert values["pymw_tasks", 'state="done"'] == counts.succeeded > 0
    assert values["pymw_tasks", 'state="failed"'] == counts.failed > 0
    assert values["pymw_results", 'state="in_progress"'] == counts.results_in_progress > 0
    assert values["pymw_results_received_total", 'outcome="success"'] == counts.succeeded
    assert values["pymw_gives_tasks", None] == 0, "it has no app version"
