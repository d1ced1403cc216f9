"""Defragmentation of an etcd cluster: one member at a time, never at the cost of quorum or data.

`Sweep` in `sweep` carries out a run that `run` describes. Where to look for what:

- Which run is first? `admission`. Who holds the cluster? `_locking`.
- May this member begin, and what is checked again at the last moment? `_checks.checklist`.
- Is a member worth it? `rule`. Which one comes next? `members`. How long may it take? `_duration`.
- What happens to one member? `defragment`, and `_member.evidence` where its answer was lost.
- When is NOSPACE disarmed? `alarms`. How does a run end? `steps`.
- What is written and told of a run? `record`, by `record_writer`.
- When does an EtcdDefragPolicy make a run, and what does its status say? `scheduling`.
"""
