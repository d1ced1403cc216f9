"""Makes a full etcd accept writes again.

- What are the steps? `rescue`, and `history_cut` for its compaction. `defrag.alarms` disarms NOSPACE.
- When does it run without a person? `healer`, unless `obstacles` or `live_data` find that it cannot help.
"""
