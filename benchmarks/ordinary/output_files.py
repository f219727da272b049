"""Gets a file back from each task."""

from pathlib import Path

import places


def write(number):
    Path("result.txt").write_text(str(number), encoding="utf-8")


if __name__ == "__main__":
    with places.master(outputs="result.txt") as master:
        futures = [master.submit(write, number) for number in range(places.size(3))]
        for number, future in enumerate(futures):
            future.result()
            assert future.files["result.txt"].read_text(encoding="utf-8") == str(number)
