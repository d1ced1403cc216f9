"""The command line. Begin with `app.py`, which lists the commands and runs one.

Each command is a file in `commands/`, and `source/` opens the etcd or the file that it reads. Each other folder
has the parts of one subject's commands. The files here serve all commands: options, output and exit codes.
"""
