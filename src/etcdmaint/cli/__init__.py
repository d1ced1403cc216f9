"""The command line. Begin with `app`, which lists the commands and runs one.

Each command is a module in `commands`. The other folders contain what commands share.
"""
