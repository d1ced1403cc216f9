from scripts.generate import crd_reference, crds


def test_the_crds_are_what_the_models_say() -> None:
    found = {path: path.read_text("utf-8") for path in crds.CRDS.glob("*.yaml")}
    assert found == crds.files(), "run `make docs`"


def test_the_reference_page_is_what_the_crds_say() -> None:
    assert crd_reference.PAGE.read_text() == crd_reference.render(), "run `make docs`"
