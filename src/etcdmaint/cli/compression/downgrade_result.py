"""Prints whether compressed values are left, for `storage verify-downgrade` and `compression disable`."""

from etcdmaint.cli import console
from etcdmaint.quantities import format_list
from etcdmaint.rollout.by_command.downgrade import Verification


class VerificationResult(Verification, console.CommandResult):
    """A verification as a command's result."""

    def print_for_people(self, *, wide: bool) -> None:
        """Print a line for each resource, the faults and the conclusion."""
        if self.resources:
            console.print_rows(self.resources, "resource", "stored", "listed", "verified", "faults")
            console.print_line()
        for fault in self.faults:
            console.print_line(f"{fault}.")
        if self.verified:
            only = f" of {format_list(self.asked)}" if self.asked else ""
            in_file = f" in {self.file}" if self.file else ""
            console.print_line(
                f"Verified at revision {self.revision}: no frame{only} is left{in_file}."
            )
            if self.file:
                console.print_line(
                    "Whether an API server still compresses is not known from a file."
                )
        else:
            console.print_line("NOT VERIFIED: do not downgrade.")
