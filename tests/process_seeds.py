"""Hands a test's seed on to an operator or a `protect` service. It imports no pytest, which is slow."""

import os
import random

_VARIABLE = "ETCDMAINT_PROCESS_SEED"


def drawn():
    """Variables for one process. Each gets its own, since jitter must still part two replicas."""
    return dict.fromkeys((_VARIABLE, "PYTHONHASHSEED"), str(random.getrandbits(32)))


def take():
    """In that process, seed `random` and each generator that is later made without a seed."""
    if given := os.environ.pop(_VARIABLE, ""):
        random.seed(given)
        seed = random.Random.seed
        random.Random.seed = lambda self, a=None: seed(self, random.random() if a is None else a)
