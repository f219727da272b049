"""Tables as spreadsheets and people save them give the same rows, or an error that says what to do."""

from __future__ import annotations

from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from pymw import ArgumentError
from pymw.cli import map_arguments, table_file

ROWS = [{"temperature": "3.5", "name": "Müller, A."}, {"temperature": "1234.25", "name": "x"}]
PLAIN = 'Temperature,n,Name\n3.5,1,"Müller, A."\n1234.25,2,x\n'
GERMAN = "Temperature;n;Name\r\n3,5;1;Müller, A.\r\n1.234,25;2;x\r\n"


def read(path: Path, content: bytes, *wanted: str, **how: str) -> list[dict[str, str]]:
    path.write_bytes(content)
    return table_file.read(path, wanted, **how).rows


@pytest.mark.parametrize(
    "content",
    [
        PLAIN.encode(),
        PLAIN.encode("utf-8-sig"),
        PLAIN.encode("utf-16"),
        ("\ufeff" + PLAIN).encode("utf-16-be"),
        PLAIN.replace("\n", "\r").encode(),
        PLAIN.replace("3.5,", " 3.5 ,").encode(),
        GERMAN.encode(),
        GERMAN.replace(";", "\t").encode("utf-16"),
        GERMAN.replace("1.234", "1\xa0234").encode(),
        GERMAN.replace("1.234", "1\u202f234").encode(),
        GERMAN.replace("1.234", "1 234").encode(),
        PLAIN.replace("1234", "1'234").encode(),
        PLAIN.replace("3.5", "\uff13.\uff15").encode(),
        ("sep=;\r\n" + GERMAN).encode(),
        ("Versuch 7;;;;\r\n;;;;\r\n" + GERMAN.replace("\r\n", ";;\r\n") + ";;;;\r\n").encode(),
    ],
)
def test_the_same_table_in_many_forms(content: bytes, tmp_path: Path) -> None:
    assert read(tmp_path / "table.csv", content, "temperature", "name") == ROWS


def test_only_numbers_change(tmp_path: Path) -> None:
    text = "a;b;c;d\n1,5;1,5 m;007;1,2,3\n2,5;x;1e5;4\n"
    assert read(tmp_path / "t", text.encode(), "a", "b", "c", "d") == [
        {"a": "1.5", "b": "1,5 m", "c": "007", "d": "1,2,3"},
        {"a": "2.5", "b": "x", "c": "1e5", "d": "4"},
    ]


def test_a_column_with_text_among_decimal_commas_is_reported(tmp_path: Path) -> None:
    (tmp_path / "t").write_text("a;b\n1,5;100 200\nn/a;300\n")
    table = table_file.read(tmp_path / "t", ["a", "b"])
    assert table.rows[0] == {"a": "1,5", "b": "100 200"}
    assert "has n/a, so it counts as text: 1,5 stays as it is" in table.note


@pytest.mark.slow
@settings(max_examples=200, deadline=None, derandomize=True)
@given(st.lists(st.text("aä \r\n", max_size=5).map(str.encode)), st.integers(1, 5))
def test_a_list_has_the_same_lines_however_it_arrives(parts: list[bytes], size: int) -> None:
    data = b"".join(parts)
    pieces = (data[start : start + size] for start in range(0, len(data), size))
    expected = [line for line in data.decode().splitlines() if line.strip()]
    assert list(map_arguments.lines("list", pieces)) == expected


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('x,y\n1,"1,234"\n', "the column y .* has 1,234, which may be decimals or thousands: say --decimal"),
        ("x;y\n1;2,5\n1;2.5\n", "the column y .* has 2,5, which may be"),
        ("x,y\n1,2\n3\n", "line 3 of .* has no y"),
        ("x,y\n1,2,3\n", "line 2 of .* has 3 cells, and its header in line 1 has 2"),
        ("x,z\n1,2\n", "has no column y; line 1 has x, z"),
        ("x,y,Y\n1,2,3\n", "has 2 columns y, in line 1: rename one"),
        ("", "is empty"),
        ("x,y\näöü,\udcff\n", "line 2 of .* is not UTF-8 text: save it as UTF-8"),
        ("PK\x03\x04", "is a workbook: save the sheet as CSV"),
    ],
)
def test_ambiguous_tables_are_refused(text: str, message: str, tmp_path: Path) -> None:
    with pytest.raises(ArgumentError, match=message):
        read(tmp_path / "t", text.encode("utf-8", "surrogateescape"), "x", "y")


@pytest.mark.parametrize(
    ("text", "decimal", "first", "is_reported"),
    [
        ("x;y\n1;1.250\n2;12.500\n", "", "1.250", True),
        ("x\ty\n1\t1.250\n2\t900\n", "", "1.250", True),
        ("y\n1.250\n", "", "1.250", True),
        ("x;y\n1;1.250\n", ".", "1.250", False),
        ("x;y\n1;1.250\n", ",", "1250", False),
        ("x;y\n0,5;1.250\n", "", "1250", False),
        ("x;y\n0.5;1.250\n", "", "1.250", False),
        ("x;y\n1;1.250\n2;0.125\n", "", "1.250", False),
        ("x,y\n1,1.250\n", "", "1.250", False),
        ("x;y\n1;1,250\n", "", "1.250", False),
        ("x;y\n1;1250\n", "", "1250", False),
    ],
)
def test_points_that_may_mark_thousands_are_reported(
    text: str, decimal: str, first: str, is_reported: bool, tmp_path: Path
) -> None:
    (tmp_path / "t").write_text(text)
    table = table_file.read(tmp_path / "t", ["y"], decimal=decimal)
    assert table.rows[0] == {"y": first}
    assert ("say --decimal , if it means 1250" in table.note) if is_reported else not table.note


def test_the_user_can_say_what_a_comma_means(tmp_path: Path) -> None:
    content = b'x,y\n1,"1,234"\n'
    assert read(tmp_path / "t", content, "y", decimal=",") == [{"y": "1.234"}]
    assert read(tmp_path / "t", content, "y", decimal=".") == [{"y": "1234"}]


@pytest.mark.slow
@settings(max_examples=300, deadline=None, derandomize=True)
@given(content=st.binary(max_size=200) | st.text("xy,;\t\"'\n\r1.5 ", max_size=60).map(str.encode))
def test_any_bytes_are_a_table_or_an_error(content: bytes, tmp_path_factory: pytest.TempPathFactory) -> None:
    try:
        rows = read(tmp_path_factory.getbasetemp() / "any", content, "x")
    except ArgumentError:
        return
    assert all(row["x"] for row in rows)


POLISH = "x;name\r\n1;Kielce\r\n2;Łęczyca\r\n"


@pytest.mark.parametrize(
    ("encoding", "line"), [("cp1250", 3), ("iso8859-2", 3), ("utf-16-le", 1), ("utf-16-be", 1), ("utf-32", 1)]
)
def test_no_encoding_is_guessed_and_any_can_be_named(encoding: str, line: int, tmp_path: Path) -> None:
    content = POLISH.encode(encoding)
    with pytest.raises(ArgumentError, match=rf"line {line} of .*t\.csv .*save it as UTF-8.*--encoding"):
        read(tmp_path / "t.csv", content, "name")
    assert read(tmp_path / "t.csv", content, "name", encoding=encoding)[1] == {"name": "Łęczyca"}

    def bytewise(*how: str) -> list[str]:
        return list(map_arguments.lines("standard input", (bytes([byte]) for byte in content), *how))

    with pytest.raises(ArgumentError, match=f"line {line} of standard input .*--encoding"):
        bytewise()
    assert bytewise(encoding) == POLISH.splitlines()


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_a_byte_order_mark_may_arrive_in_pieces(encoding: str) -> None:
    pieces = (bytes([byte]) for byte in f"\ufeff{POLISH}".encode(encoding))
    assert list(map_arguments.lines("list", pieces)) == POLISH.splitlines()


@pytest.mark.parametrize(
    ("content", "encoding", "message"),
    [
        ("x\nĊ\n".encode("utf-16") + b"\0\xd8a\0", "", "line 3 of"),
        (b"x\r1\r\x81", "cp1252", "line 3 of .* is not cp1252 text"),
        (b"x\0", "utf-16", "line 1 of .* is not utf-16 text"),
        (b"x", "polish", "--encoding polish is unknown"),
        (b"x", "hex", "--encoding hex is unknown"),
    ],
)
def test_damaged_text_and_wrong_encodings_are_named(content, encoding, message, tmp_path: Path) -> None:
    with pytest.raises(ArgumentError, match=message):
        read(tmp_path / "t", content, "x", encoding=encoding)
