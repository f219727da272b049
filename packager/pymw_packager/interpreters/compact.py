"""Makes modules of the standard library small: a script, run by the version of Python that loads them.

python -X no_debug_ranges -I -S compact.py FOLDER PREFIX SOURCES      (SOURCES: a file, one name in each line)

Each module below FOLDER loses its comments and the text of its docstrings, but no line: tracebacks name the
same lines as ever. Those named in SOURCES stay sources, indented by one space a level; the others are
replaced by compiled files of the `unchecked-hash` kind (PEP 552), which hold no time and need no source.
PREFIX stands for FOLDER in tracebacks.
"""

from __future__ import annotations  # for Python 3.8 and 3.9

import ast
import gc
import importlib.util
import io
import marshal
import sys
import tokenize
from pathlib import Path
from types import CodeType

UNCHECKED = (1).to_bytes(4, "little")
# Python never checks it; a true hash would be eight bytes that cannot be compressed.
NO_HASH = bytes(8)

# The wasi runtime's docstrings are None: its library includes numpy.ma, whose import fails with empty ones.
IS_WASI = sys.platform == "wasi"

# The fields of a syntax tree's nodes that lead to further statements. Expressions have no docstrings.
BLOCKS = ("body", "handlers", "orelse", "finalbody", "cases")

# The table of lines since Python 3.11 (Objects/locations.md): a byte with kind and length, then the numbers.
NOWHERE, NO_COLUMNS = 0xF8, 0xE8
MOST_UNITS = 8


def bare(source: bytes) -> str:
    """Return a module's text with empty docstrings.

    Raises:
        SyntaxError: the source is not valid.
    """
    text = io.TextIOWrapper(
        io.BytesIO(source), tokenize.detect_encoding(io.BytesIO(source).readline)[0]
    ).read()
    lines = text.encode().split(b"\n")  # splitlines would split at form feeds, too
    pending: list[ast.AST] = [ast.parse(text)]
    while pending:
        node = pending.pop()
        if isinstance(node, (ast.Module, ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)):
            _empty_docstring(lines, node)
        for field in BLOCKS:
            pending += getattr(node, field, ())
    return b"\n".join(lines).decode()


def _empty_docstring(
    lines: list[bytes], node: ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef
) -> None:
    """Leave an empty string, and not None: libraries write `path.__doc__ += Path.__doc__`."""
    if ast.get_docstring(node, clean=False) is None:
        return
    text = node.body[0]
    first, last = text.lineno - 1, (text.end_lineno or text.lineno) - 1
    before, after = lines[first][: text.col_offset], lines[last][text.end_col_offset :]
    if before.strip() or after.split(b"#")[0].strip():
        return  # it shares its line with other statements
    stand_in = b'""'
    if IS_WASI:
        stand_in = b"pass" if len(node.body) == 1 and not isinstance(node, ast.Module) else b""
    lines[first : last + 1] = [b""] * (last - first) + [(before + stand_in + after).rstrip()]


def narrow(text: str) -> str:
    """Return a module's text without comments, with one space for each level of indentation."""
    lines = text.split("\n")
    depth, last_row, begins_statement = 0, 0, True
    for token in tokenize.generate_tokens(io.StringIO(text).readline):
        if token.type in (tokenize.INDENT, tokenize.DEDENT):
            depth += 1 if token.type == tokenize.INDENT else -1
        elif token.type == tokenize.NEWLINE:
            begins_statement = True
        elif token.type == tokenize.COMMENT:
            lines[token.start[0] - 1] = lines[token.start[0] - 1][: -len(token.string)].rstrip()
        elif token.type not in (tokenize.NL, tokenize.ENDMARKER):
            row, column = token.start
            if row > last_row:  # otherwise the line begins inside a string, or is done
                lines[row - 1] = " " * depth * begins_statement + lines[row - 1][column:]
            last_row, begins_statement = token.end[0], False
    return "\n".join(lines)


def compiled(text: str, name: str) -> bytes:
    """Return the file that Python loads for a module's text."""
    code = compile(text, name, "exec", dont_inherit=True)
    return importlib.util.MAGIC_NUMBER + UNCHECKED + NO_HASH + marshal.dumps(_with_short_tables(code))


def _with_short_tables(code: CodeType) -> CodeType:
    """Return the code with one entry for each line in its table of lines, not one for each instruction."""
    constants = tuple(_with_short_tables(c) if isinstance(c, CodeType) else c for c in code.co_consts)
    if sys.version_info < (3, 11):  # its table is another one, and short
        return code.replace(co_consts=constants)
    table, line = bytearray(), code.co_firstlineno
    for next_line, units in _lines(code):
        for start in range(0, units, MOST_UNITS):
            length = min(units - start, MOST_UNITS) - 1
            if next_line is None:
                table.append(NOWHERE | length)
            else:
                table.append(NO_COLUMNS | length)
                table += _signed(next_line - line)
                line = next_line
    return code.replace(co_consts=constants, co_linetable=bytes(table))


def _lines(code: CodeType) -> list[tuple[int | None, int]]:
    """Return each line in turn, and how many units of code it has."""
    runs: list[tuple[int | None, int]] = []
    for start, end, line in code.co_lines():
        units = (end - start) // 2
        if runs and runs[-1][0] == line:
            units += runs.pop()[1]
        runs.append((line, units))
    return runs


def _signed(value: int) -> bytes:
    """Return a number as the table has it: six bits in a byte, the sign lowest of all."""
    left = -value << 1 | 1 if value < 0 else value << 1
    parts = [left & 63]
    while left := left >> 6:
        parts[-1] |= 64
        parts.append(left & 63)
    return bytes(parts)


def main() -> None:
    """Do as the module's docstring says."""
    gc.disable()  # syntax trees have no cycles, and the collector would walk through each of them
    folder, prefix, sources = (
        Path(sys.argv[1]),
        sys.argv[2],
        set(Path(sys.argv[3]).read_text(encoding="utf-8").split()),
    )
    for path in sorted(folder.rglob("*.py")):
        name = path.relative_to(folder).as_posix()
        try:
            text = bare(path.read_bytes())
            if name in sources:
                path.write_bytes(narrow(text).encode())
            else:
                path.with_suffix(".pyc").write_bytes(compiled(text, f"{prefix}/{name}"))
                path.unlink()
        except (SyntaxError, UnicodeDecodeError) as error:
            sys.exit(f"{prefix}/{name}: {error}")


if __name__ == "__main__":
    main()
