"""Has the model of each custom resource in a file of its own. Begin with `defrag.py`.

`protection.py` has the fields of an EtcdConnection that concern quota protection. `make docs` writes the CRDs
from these models, and their docstrings become descriptions: see `api/crd_schema.py`. A new kind also needs a
controller in `handlers/`, and an entry in `handlers/process/term.py`. CONTRIBUTING.md lists all steps.
"""
