"""Each row of the table in docs/contributors/threats.md names an existing test, or says it has none."""

from __future__ import annotations

import re

from tests.docs.blocks import ROOT


def test_each_row_names_tests_that_exist() -> None:
    page = (ROOT / "docs" / "contributors" / "threats.md").read_text(encoding="utf-8")
    table = page.partition("## Who could try what")[2].partition("\n## ")[0]
    rows = [line for line in table.splitlines() if line.startswith("| ")][1:]
    assert len(rows) > 20
    for row in rows:
        tests = re.findall(r"\[`(test_\w+)`\]\(\.\./\.\./(tests/[\w/]+\.py)\)", row)
        assert tests or "| none, as it is not prevented |" in row, row
        for name, path in tests:
            assert f"def {name}(" in (ROOT / path).read_text(encoding="utf-8"), name
