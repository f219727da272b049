"""Tables as spreadsheets and people save them give the same rows, or an error that says what to do."""

from __future__ import annotations

import csv
import io
import re
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from pymw import ArgumentError
from pymw.cli import map_arguments, map_columns, table_file, text_lines
from pymw_worker.wrappers.command import Command

ROWS = [{"temperature": "3.5", "name": "Müller, A."}, {"temperature": "1234.25", "name": "x"}]
PLAIN = 'Temperature,n,Name\n3.5,1,"Müller, A."\n1234.25,2,x\n'
GERMAN = "Temperature;n;Name\r\n3,5;1;Müller, A.\r\n1.234,25;2;x\r\n"


def read(path: Path, content: bytes, *wanted: str, **how: str) -> list[dict[str, str]]:
    path.write_bytes(content)
    return table_file.read(path, wanted, how.get("encoding", "")).rows(wanted, how.get("decimal", ""))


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
        PLAIN.replace('A."', 'A."  ').encode(),
        ("Name\n\ntemperature,20\n" + PLAIN).encode(),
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


@pytest.mark.parametrize(
    ("text", "first"),
    [("a;b\n1,5;0,5\n<2;1\n", "1,5"), ("a;b\n1.250;0,5\n<2;1\n", "1.250"), ('a,b\n"1,250",0.5', "1,250")],
)
def test_a_number_that_stays_as_text_is_reported(text: str, first: str, tmp_path: Path) -> None:
    (tmp_path / "t").write_text(text)
    table = table_file.read(tmp_path / "t", ["a"])
    assert table.rows(["a"])[0] == {"a": first}
    assert table.notes == [f"the column a of {tmp_path / 't'} counts as text, so {first} stays as it is"]


@pytest.mark.parametrize(("cell", "notes"), [("Main Street\nBonn, Germany", 1), ("a\nb\nc, d", 0)])
def test_a_cell_may_have_several_lines(cell: str, notes: int, tmp_path: Path) -> None:
    (tmp_path / "t").write_text(f'x,y\n1,"{cell}"\n')
    table = table_file.read(tmp_path / "t", ["y"])
    assert table.rows(["y"]) == [{"y": cell}] and len(table.notes) == notes


@pytest.mark.parametrize(
    "odd", ["\f", "\v", "\x1c", "\x85", "\u2028", "\u2029", '5" ', "b" * 200_000], ids=range(8)
)
@pytest.mark.parametrize("form", ["x\n{}\nz\n", "x;y\n{};1\nz;2\n"])
def test_a_row_is_one_row_whatever_its_cells_hold(odd: str, form: str, tmp_path: Path) -> None:
    cell = f"100{odd}200"
    assert read(tmp_path / "t", form.format(cell).encode(), "x") == [{"x": cell}, {"x": "z"}]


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
        ('x,y\n1,"1,234"\n', r"line 2 .* say --decimal , for 1.234, or --decimal \. for 1,234"),
        ("x;y\n1;2,5\n1;2.5\n", "line 2 .* has 2,5 in the column y.* --decimal"),
        ("x,y\n1,2\n3\n", "line 3 of .* has no y"),
        ("x,y\n1,2,3\n", "line 2 of .* has 3 cells, and its header in line 1 has 2"),
        ("x,z\n1,2\n", "has no column y; line 1 has x, z"),
        ("x,y,z\n1,2,3\n,,4\n", "line 3 of .* has no x"),
        ('x,y\n1,"a\n2,b\n3,c\n', "line 2 of .* has a quotation mark"),
        ('x,y\n1,"a\n2,"b"\n3,c\n', "line 2 of .* has a quotation mark"),
        ('x,y\n1,"a\n2,b\n3,5"\n4,c\n', "lines 2 to 4 of .* look like rows"),
        ('x\ty\n1\ta\n2\t"\n3\tb\n4\t"\n', "lines 3 to 5 of .* look like rows"),
        ('x,y,z\n1,2,3\n4,5,"a', "line 3 of .* has a quotation mark"),
        ('x\ty\n1\t"a" b\n', "line 2 of .* has a quotation mark"),
        ('"title\nx,y\n1,2\n', "line 1 of .* has a quotation mark"),
        ("x,y\n1,2\nx,y\n3,4\n", "line 3 of .* repeats the header"),
        ("x,y\n", "has no rows"),
        ("x,y,y\n1,2,3\n", "has 2 columns y, in line 1: rename one"),
        ("", "is empty"),
        ("x,y\näöü,\udcff\n", "line 2 of .* is not UTF-8 text: save it as UTF-8"),
        ("PK\x03\x04", "is a workbook: save the sheet as CSV"),
    ],
)
def test_ambiguous_tables_are_refused(text: str, message: str, tmp_path: Path) -> None:
    with pytest.raises(ArgumentError, match=message):
        read(tmp_path / "t", text.encode("utf-8", "surrogateescape"), "x", "y")


@pytest.mark.parametrize("text", ["gene,2020\na,1\nGene,n/a\nb,2\n", "gene\na\ngene|2\nb\n"])
def test_no_row_vanishes_above_one_that_looks_like_the_header(text: str, tmp_path: Path) -> None:
    with pytest.raises(ArgumentError, match=r"lines 1 and 3 of .* both look like its header"):
        read(tmp_path / "t", text.encode(), "gene")


@pytest.mark.parametrize(
    ("text", "decimal", "expected"),
    [
        ("x;y\n1;1.250\n2;12.500\n", "", None),
        ("x\ty\n1\t1.250\n2\t900\n", "", None),
        ("y\n1.250\n", "", None),
        ("x;y\n1;1,250\n", "", None),
        ("x;y\n1;1.250.000\n", "", None),
        ("x;y\n0.5;64,32\n", "", None),
        ("x;y\n128,256,512;1.250\n", "", None),
        ('x,y\n1,"64,32"\n', "", None),
        ('y\n"64,32"\n', "", None),
        ('x,y\n"0,5",1.250\n', "", None),
        ("x;y\n1;1.250\n", ".", "1.250"),
        ("x;y\n1;1.250\n", ",", "1250"),
        ("x;y\n0,5;1.250\n1;n/a\n", "", "1250 n/a"),
        ("x;y\n0.5;1.250\n", "", "1.250"),
        ("x;y\n1;1.250\n2;0.125\n", "", "1.250 0.125"),
        ("x;y\n1;3.100\n2;3.10\n", ",", "3.100 3.10"),
        ("x;y\n1;64,32\n", ".", "64,32"),
        ("x;y\n1;1,234.5\n", ",", "1,234.5"),
        ("x;y\n0,5;192.168.100.200\n", "", "192.168.100.200"),
        ("x;y\n0,5;1.250.000\n", "", "1250000"),
        ("y\n1,5\n2\n", "", "1.5 2"),
        ("x;y\n1;1,5\n2;,25\n3;-,5\n", "", "1.5 .25 -.5"),
        ("x,y\n1,1.250\n", "", "1.250"),
        ("x,y\n1,192.168.100.200\n", "", "192.168.100.200"),
        ('x,y\n0.5,"64,32"\n.5,"128,256"\n', "", "64,32 128,256"),
        ('x,y\n0.5,"128,256"\n', "", "128,256"),
        ('x,y\n1,"128,256,512"\n', "", "128,256,512"),
        ('x,y\n1,"128,256"\n', ".", "128,256"),
        ('x,y\n1,"1,234"\n', ",", "1.234"),
        ('x,y\n1,"1,234.5"\n2,"2,000"\n', "", "1234.5 2000"),
    ],
)
def test_cells_change_only_by_the_table_s_convention(
    text: str, decimal: str, expected: str | None, tmp_path: Path
) -> None:
    if expected is None:
        with pytest.raises(ArgumentError, match=r"line 2 .* --decimal"):
            read(tmp_path / "t", text.encode(), "y")
    else:
        rows = read(tmp_path / "t", text.encode(), "y", decimal=decimal)
        assert [row["y"] for row in rows] == expected.split()


@pytest.mark.moderate
@settings(max_examples=100, deadline=None, derandomize=True)
@given(
    rows=st.lists(st.tuples(*[st.text('10.,;|"\n\f\u2028 a', max_size=7).map(str.strip)] * 2), min_size=1),
    delimiter=st.sampled_from(",;\t|"),
)
def test_what_the_csv_module_writes_keeps_its_rows(rows, delimiter, tmp_path_factory) -> None:
    rows = [(first or "0", second or "0") for first, second in rows]
    stream = io.StringIO()
    csv.writer(stream, delimiter=delimiter).writerows([("x", "y"), *rows])
    path = tmp_path_factory.getbasetemp() / "any"
    try:
        found = read(path, stream.getvalue().encode(), "x", "y", decimal=".")
    except ArgumentError as error:
        assert "look like rows" in str(error)
        assert any(min(text.count("\n"), text.count(delimiter)) >= 2 for text in map("".join, rows))
        return
    assert len(found) == len(rows)
    for row, cells in zip(found, rows, strict=True):
        for cell, written in zip(row.values(), cells, strict=True):
            assert cell in (written, re.sub("[, ]", "", written))


HEADER = "learning-rate,batch size,β,./overall/max_time,T,t,2020,#,time:min,n,Mass (kg)\n"


def command_line(tmp_path: Path, *words: str, shell: bool = False) -> list[str]:
    (tmp_path / "t").write_text(HEADER + "1,2,3,4,5,6,7,8,9,10,11\n", "utf-8")
    columns = map_columns.read(tmp_path / "t", "", words, shell)
    (row,) = columns.table.rows(columns.fields)
    arguments = {columns.fields[name]: cell for name, cell in row.items()}
    return list(Command(columns.words, shell=shell).line((), arguments))


@pytest.mark.parametrize(
    ("word", "expected"),
    [
        ("{learning-rate} {batch size} {β} {./overall/max_time}", "1 2 3 4"),
        ("{learning_rate} {Learning-Rate:.1f} {batch-size}", "1 1.0 2"),
        ("{T} {t} {2020} {#} {time:min} {time:min:.1f} {mass (kg)} {mass_kg}", "5 6 7 8 9 9.0 11 11"),
        (
            "{{learning-rate}} {{n}} {{learning-rat}} {{a-b}} {n}",
            "{learning-rate} {n} {learning-rat} {{a-b}} 10",
        ),
        ("{{weight-decay}} {{λ}} {a-z} {n}", "{weight-decay} {λ} {a-z} 10"),
        ('print(f"{end-start}", {n})', 'print(f"{end-start}", 10)'),
        ('{n++} {$n} { n } {print $1} {"n": {n}} {1..3}', '{n++} {$n} { n } {print $1} {"n": 10} {1..3}'),
    ],
)
def test_braces_around_a_column_s_name_stand_for_it(word: str, expected: str, tmp_path: Path) -> None:
    assert command_line(tmp_path, "echo", word) == ["echo", expected]


def test_the_shell_keeps_its_variables(tmp_path: Path) -> None:
    line = command_line(tmp_path, "echo", "${learning-rate}", "{batch", "size}", shell=True)
    assert line[2:] == ['echo ${learning-rate} "${1}"', "echo", "2"]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["{n}", "{learning-rat}"], "no column learning-rat; line 1 has .* write {{learning-rat}}"),
        (["{n}", "{batch", "size}"], "split {batch size} into words"),
        (["{n}", "--decay={weight-decay}"], "no column weight-decay;"),
        (["{n}", "{λ:.1f}"], "no column λ;"),
        (["{1}"], "no column 1;"),
        (["{speed:.1f}"], "no column speed;"),
    ],
)
def test_a_name_that_misses_its_column_is_an_error(words: list[str], message: str, tmp_path: Path) -> None:
    with pytest.raises(ArgumentError, match=message):
        command_line(tmp_path, "echo", *words)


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


@pytest.mark.parametrize(
    ("saved_as", "given"), [("utf-8-sig", "cp1252"), ("utf-16", "cp1250"), ("utf-32", "utf-32")]
)
def test_a_byte_order_mark_overrules_a_code_page(saved_as, given):
    assert list(text_lines.read("t.csv", ["x\nKraków".encode(saved_as)], given)) == ["x", "Kraków"]


def test_damaged_utf_16_is_not_called_utf_8():
    with pytest.raises(ArgumentError, match=r"line 2 of t\.csv is not UTF-16"):
        list(text_lines.read("t.csv", ["x\nab".encode("utf-16")[:-1]], ""))
