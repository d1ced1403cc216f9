"""Makes a full etcd accept writes again: compacts, defragments, and disarms NOSPACE.

Begin with `rescue`, which has the steps. `history_cut` is its compaction, and `defrag.alarms` disarms NOSPACE.
`members` starts its runs, `retries` repeats it while members restart, and `preview` reads a person's plan.
`protection.outage` runs it without a person, unless `obstacles` or `live_data` find that it cannot help.
`command_checks` and `disk_check` refuse a person's rescue that could stop a member, or cannot help.
"""
