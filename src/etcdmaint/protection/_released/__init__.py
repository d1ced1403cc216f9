"""Names that earlier releases offered. The product uses none of them, and `moved` loads them on demand."""
