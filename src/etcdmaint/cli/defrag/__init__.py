"""Runs a defragmentation, a compaction or quota protection from a terminal.

Begin with `terminal` for a defragmentation or a rescue, `compacting` for a compaction, and `protecting` for
`etcdmaint protect`. The commands in `cli/commands` call them.
"""
