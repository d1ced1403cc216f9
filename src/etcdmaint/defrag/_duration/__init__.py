"""How long a defragmentation takes, and how long it may take."""
