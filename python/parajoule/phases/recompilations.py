"""Which function torch.compile compiles again and again, and which of its arguments changes."""

from __future__ import annotations

from typing import Any

from .sites import text

MOST_FUNCTIONS = 1024
MOST_FORMS = 1024  # of one argument
MOST_ARGUMENTS = 256


class _Function:
    def __init__(self, code: Any) -> None:
        self.code = code
        self.compilations = 0
        self.seconds = 0.0  # of all but the first
        self.forms: dict[str, set[Any]] = {}  # shapes or values, by argument


class Compilations:
    def __init__(self) -> None:
        self._functions: dict[int, _Function] = {}

    def add(self, code: Any, forms: dict[str, Any], seconds: float) -> None:
        if id(code) not in self._functions and len(self._functions) >= MOST_FUNCTIONS:
            return
        function = self._functions.setdefault(id(code), _Function(code))
        function.seconds += seconds if function.compilations else 0.0
        function.compilations += 1
        for name, form in forms.items():
            if name in function.forms or len(function.forms) < MOST_ARGUMENTS:
                seen = function.forms.setdefault(name, set())
                if len(seen) < MOST_FORMS:
                    seen.add(form)

    def facts(self) -> dict[str, Any]:
        functions = [*self._functions.values()]
        if not functions:
            return {}
        costliest = max(functions, key=lambda each: each.seconds)
        facts = {"compilations": costliest.compilations,
                 "compiled_function": text(costliest.code.co_name),
                 "recompilation_seconds": f"{sum(each.seconds for each in functions):.3f}"}
        # A number that changes with a shape is usually that tensor's length.
        changing = [(len(seen), type(next(iter(seen.copy()))) is tuple, name)
                    for name, seen in costliest.forms.copy().items() if len(seen) > 1]
        if changing:
            count, is_shape, name = max(changing, key=lambda each: each[:2])
            facts["changing_argument"] = f"{count} {'shapes' if is_shape else 'values'} {text(name)}"
        return facts
