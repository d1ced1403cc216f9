"""What a run follows of each member: its compactions, its leadership and its earlier turns."""
