"""Updating an executable Markdown page changes only its results."""

from pathlib import Path

import pytest
from tests.support.markdown import Block, compare, read, with_results

PAGE = """# Sums
Some of them.

```sum
1 + 1
```
```result
3
```

- In a list:

  ```sum file=sum.txt
  2 + 2

  ```
"""


def with_result(block: Block) -> list[Block]:
    return [block, Block("result", f"{eval(block.text)}\n")]


def test_results_are_replaced_and_the_rest_stays(tmp_path: Path) -> None:
    path = tmp_path / "page.md"
    path.write_text(PAGE, "utf-8")
    assert with_results(path, [], lambda block: [block]) == PAGE
    updated = with_results(path, ["result"], with_result)
    assert updated == PAGE.replace("\n3\n", "\n2\n") + "  ```result\n  4\n  ```\n"
    with pytest.raises(AssertionError, match=r"page.md has changed(.|\n)*-3\n\+2"):
        compare(path, updated, update=False)
    compare(path, updated, update=True)
    compare(path, updated, update=False)
    assert with_results(path, ["result"], with_result) == updated


def test_an_unterminated_block_is_rejected(tmp_path: Path) -> None:
    path = tmp_path / "page.md"
    path.write_text(PAGE + "```sum\n", "utf-8")
    with pytest.raises(ValueError, match=r"page.md:17: unterminated block"):
        read(path)
