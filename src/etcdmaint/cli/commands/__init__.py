"""The commands, each in a file of its own: `storage get` is in `storage_get.py`.

Begin with `COMMANDS` in `cli/app.py`, which lists them. A command imports no other command. What several share
is in the folder of their subject, such as `cli/storage/`.
"""
