"""How a run reaches its cluster, and what it has seen there."""
