"""JSON against its schema in docs/."""


def check(value, schema, whole, place):
    """As much of JSON Schema as ours uses."""
    if "$ref" in schema:
        target = whole
        for name in schema["$ref"].split("/")[1:]:
            target = target[name]
        return check(value, target, whole, place)
    known = {"$schema", "$id", "title", "description", "$defs", "type", "properties", "required",
             "additionalProperties", "items", "enum", "const", "anyOf", "minimum"}
    assert set(schema) <= known, f"{place}: the check does not know {set(schema) - known}"
    if "anyOf" in schema:
        for one in schema["anyOf"]:
            try:
                return check(value, one, whole, place)
            except AssertionError:
                pass
        raise AssertionError(f"{place}: {value!r} is none of {schema['anyOf']}")
    kinds = {"object": dict, "array": list, "string": str, "null": type(None),
             "boolean": bool, "number": (int, float), "integer": int}
    if "type" in schema:
        kind = kinds[schema["type"]]
        assert isinstance(value, kind) and (kind is bool or not isinstance(value, bool)), \
            f"{place}: {value!r} is no {schema['type']}"
    assert "const" not in schema or value == schema["const"], f"{place}: {value!r}"
    assert "enum" not in schema or value in schema["enum"], f"{place}: {value!r}"
    assert value >= schema.get("minimum", value) if "minimum" in schema else True, place
    if isinstance(value, dict):
        properties = schema.get("properties", {})
        assert set(schema.get("required", [])) <= set(value), \
            f"{place} lacks {set(schema['required']) - set(value)}"
        for name, each in value.items():
            rule = properties.get(name, schema.get("additionalProperties", True))
            assert rule is not False, f"{place}: {name} is not in the schema"
            if rule is not True:
                check(each, rule, whole, f"{place}.{name}")
    if isinstance(value, list) and "items" in schema:
        for i, each in enumerate(value):
            check(each, schema["items"], whole, f"{place}[{i}]")
