"""Reads and extends `record/`, which lists everything that any release has offered.

The record has one file for each *part*, such as the commands. A part maps each *subject* to its *facts*: a
command to its flags, for example. A file has a section for each release, with what no section above it has:

    # b230bc8f
    etcdmaint connect | --values --values:default={}

A default, a type or a signature is part of its fact. So a changed one is a new fact, and the old one stays.
"""

from pathlib import Path

import yaml

RECORD = Path(__file__).parent / "record"
EXCEPTIONS = Path(__file__).parent / "exceptions.yaml"


def sections(part):
    """Return the subjects and facts that each release has added, the first recorded release first."""
    by_release = {}
    for line in (RECORD / f"{part}.txt").read_text("utf-8").splitlines():
        if line.startswith("# "):
            section = by_release.setdefault(line.removeprefix("# "), {})
        elif line:
            subject, _, facts = line.partition(" |")
            section.setdefault(subject, []).extend(facts.split())
    return by_release


def load(part, up_to=None):
    """Return the subjects and facts of all releases, or of the release `up_to` and those before it."""
    by_release = sections(part)
    releases = list(by_release)
    if up_to is not None:
        releases = releases[: releases.index(up_to) + 1]
    subjects = {}
    for release in releases:
        for subject, facts in by_release[release].items():
            subjects.setdefault(subject, []).extend(facts)
    return subjects


def add(part, release, subjects):
    """Append the subjects and facts that the record lacks. No line of the file is changed."""
    known = load(part)
    lines = []
    for subject, facts in subjects.items():
        new_facts = [fact for fact in dict.fromkeys(facts) if fact not in known.get(subject, ())]
        if new_facts or subject not in known:
            lines.append(" ".join([subject, "|", *new_facts]))
    # A release that adds nothing still gets its heading, which shows that it was recorded.
    if lines or release not in sections(part):
        with (RECORD / f"{part}.txt").open("a", encoding="utf-8") as file:
            print(f"# {release}", *lines, sep="\n", file=file)


def vanished(then, now):
    """Return the subjects and facts that are gone, without what was nested in such a subject."""
    subjects = then.keys() - now.keys()
    return {each for each in subjects if each.rpartition(".")[0] not in subjects} | {
        f"{subject} | {fact}"
        for subject in then.keys() & now.keys()
        for fact in {*then[subject]} - {*now[subject]}
    }


def assert_explained(part, gone):
    """Fail unless exceptions.yaml lists exactly what is gone from this part."""
    exceptions = yaml.safe_load(EXCEPTIONS.read_bytes()).get(part, ())
    explained = {
        entry for exception in exceptions if exception["why"] for entry in exception["gone"]
    }
    assert gone <= explained, "\n".join(["gone:", *_with_first_release(part, gone - explained)])
    assert explained <= gone, "\n".join(["needless exceptions:", *sorted(explained - gone)])


def _with_first_release(part, entries):
    """Return a line for each subject or fact, with the release that first offered it."""
    first_release = {}
    for release, subjects in sections(part).items():
        for subject, facts in subjects.items():
            for entry in (subject, *(f"{subject} | {fact}" for fact in facts)):
                first_release.setdefault(entry, release)
    return [f"{entry} (first in {first_release[entry]})" for entry in sorted(entries)]
