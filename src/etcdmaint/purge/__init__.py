"""The rules of a *purge*, which deletes the selected objects of one resource when they fill etcd.

`storage purge` carries a purge out, and `diagnose` uses the same rules to advise one. Begin with `selection`
and `disposable`. `cli._purge` has the order in which the command does all of this.

- Which objects are meant? `selection` with its `field_selector`, and `matcher` in a running etcd.
- Is it safe to delete this object? `disposable`. `relatives` reads the owners and dependents for it.
- What is read of an object? `outline`, `origin` and `objects._finished`. Of its kind? `definitions`.
- Which group does `diagnose` name? `kin`, from the sample in `picks`. How much of it may go? `disposal`.
  Who keeps creating it? `submitters`. Would a deletion remove it at all? `undeletable`.
- May the objects be deleted past the API server? `deletable`. Which webhooks does that skip? `admission`.
- What does the garbage collector delete with them? `dependents`.
- How many are there? `count`. How many fit at once? `portions` and `neighbors`.
- How many compactions does it take? `compaction_count`.
- What sends the deletions? `key_deleter` to etcd, and `kube.purge` to the API server.
"""
