"""May this member begin? `checklist` has every check, in its order."""
