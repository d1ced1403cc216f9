"""`to_yaml` writes the events itself. PyYAML's own dumper and loader are the models."""

import datetime
import math

import yaml
from hypothesis import given
from hypothesis import strategies as st

from etcdmaint.objects.yaml_form import to_yaml

DOCUMENTS = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False) | st.text(),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(), inner, max_size=3),
    max_leaves=8,
)


@given(DOCUMENTS)
def test_a_document_is_read_back(document):
    assert yaml.safe_load(to_yaml({"a": document})) == {"a": document}


def test_the_layout_is_that_of_pyyaml():
    document = {
        "texts": ["", "true", "null", "~", "<<", "2026-01-01", "12:30", "a: b", "word " * 50],
        "others": [True, 1, 1.0, -0.0, 1e20, math.inf, None, b"\xff", datetime.date(2026, 1, 1)],
        "empty": [{}, []],
        1: {"b": [[1], {"c": "d"}]},
    }
    wanted = yaml.safe_dump(document, sort_keys=False, explicit_start=True, width=100)
    assert to_yaml(document) == wanted
