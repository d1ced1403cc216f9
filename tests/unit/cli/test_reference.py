"""The page about the command line says what the commands say."""

import runpy
from pathlib import Path

ROOT = Path(__file__).parents[3]


def test_the_reference_page_is_the_generated_one() -> None:
    script = runpy.run_path(str(ROOT / "scripts" / "generate" / "cli_reference.py"))
    assert script["PAGE"].read_text(encoding="utf-8") == script["page"](), "run `make docs`"


def test_the_page_has_every_flag_and_every_exit_code() -> None:
    page = (ROOT / "docs" / "reference" / "command-line.md").read_text()
    for word in (
        "--endpoints",
        "ETCDCTL_PASSWORD",
        "--free-space-above",
        "--break-lock",
        "--max-concurrent-runs",
        "| 130 | interrupted, also by SIGTERM |",
    ):
        assert word in page


def test_the_section_of_each_command_names_all_its_flags() -> None:
    script = runpy.run_path(str(ROOT / "scripts" / "generate" / "cli_reference.py"))
    page = script["PAGE"].read_text(encoding="utf-8")
    for path, command in script["_commands"](script["etcdmaint"], ""):
        section = page.partition(f"\n## {path}\n")[2].partition("\n## ")[0]
        for option in script["_own_options"](command):
            assert f"`{option.opts[-1]}`" in section, (path, option.name)
            assert script["_row"](option) in page, (path, option.name)
