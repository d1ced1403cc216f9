"""The option --history of the commands that rewrite stored values."""

import click

from etcdmaint.cli.options import DURATION
from etcdmaint.rollout.by_command.rewrite_outcome import HISTORY_SECONDS

with_history = click.option(
    "--history",
    type=DURATION,
    default=f"{HISTORY_SECONDS:g}s",
    help="How much history to keep whenever old revisions are compacted. Each compaction waits that long.",
)
