# SPDX-License-Identifier: MIT
"""Repeats the query of a relationship with its filter.

SQLAlchemy forgets that filter, so it is noted at each load, through private members. Where they fail, it is UNKNOWN.
"""

import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import cached_property, partial
from typing import Any

from sqlalchemy import tuple_
from sqlalchemy.orm import Load, Query, RelationshipProperty, lazyload, selectinload, util
from sqlalchemy.orm.attributes import set_committed_value

_NOTES = "_holdfast_filters"  # an attribute of an object's state
_JOINED = ("joined", False)
_EAGER = (*_JOINED, "selectin", "subquery", "immediate")
_NEVER = ("noload", None)
_EVENT_DEPTH = 8  # more frames than lie between set_committed_value() and its event

Path = tuple[Any, ...]  # the attributes that lead from a query's class to another one


class Filter:
    """How an attribute was loaded. `options` has the query's loader options, by their path from its object on."""

    def __init__(self, options: dict[Path, Any], criteria: Any = (), context: Any = None, is_own: bool = False) -> None:
        self.options, self.criteria, self._is_own = options, criteria, is_own
        self.statement: Any = context and context.query
        self.parameters = context.params if context else ()
        self.is_refresh = bool(context and context.refresh_state)

    @cached_property
    def key(self) -> object:
        """Attributes with equal keys can share a query. It is None if only their own query can repeat the filter."""
        conditions = [each for option in self.options.values() for each in option._extra_criteria]
        keys = [each._generate_cache_key() for each in (*conditions, *self.criteria)]
        bound = [each for key in keys if key for each in key.bindparams]
        if self._is_own or any(each.required or each.key in self.parameters for each in bound):
            return None
        shape = [(path, option.strategy, len(option._extra_criteria)) for path, option in self.options.items()]
        return (*shape, *(key.key if key else self for key in keys), repr([each.effective_value for each in bound]))


UNKNOWN, NEVER_LOADED, _NONE = Filter({}), Filter({}), Filter({})


def noted(state: Any) -> dict[str, Filter]:
    return getattr(state, _NOTES, {})


def note_again(state: Any, notes: dict[str, Filter]) -> None:
    setattr(state, _NOTES, notes)


def note_collection(state: Any, *_: object) -> None:
    """No query can repeat what the program has given to set_committed_value(). Only the event's caller tells that."""
    frame: Any = sys._getframe()
    for _depth in range(_EVENT_DEPTH):
        if not (frame := frame.f_back):
            return
        if frame.f_code is set_committed_value.__code__:
            if frame.f_back.f_globals.get("__package__") != __package__:
                note_again(state, {**noted(state), frame.f_locals["key"]: NEVER_LOADED})
            return


def note_unknown(state: Any) -> None:
    note_again(state, {each.key: UNKNOWN for each in relationships_in(state)})


def has_options(context: Any) -> bool:
    return bool(getattr(context.query, "_with_options", True))


def forget(state: Any, names: Any) -> None:
    if notes := noted(state):
        note_again(state, {} if names is None else {name: notes[name] for name in notes if name not in names})


def note(state: Any, context: Any, names: Any, is_new: bool = False) -> None:
    if not hasattr(context, "session"):  # no query has loaded these values
        return
    try:
        notes = _notes_of(state, context, is_new) if context.query._with_options else {}
    except Exception:
        notes = dict.fromkeys(state.mapper.relationships.keys(), UNKNOWN)
    if names is not None:
        notes = {**noted(state), **{name: notes[name] for name in notes if name in names}}
    if notes or noted(state):
        note_again(state, notes)


def _notes_of(state: Any, context: Any, is_new: bool) -> dict[str, Filter]:
    """An object that the session already had may be at any place that the query has joined."""
    start = _path(state.load_path if is_new else context.compile_state.current_path)
    if (key := (_NOTES, state.mapper, start, is_new)) not in context.attributes:
        options = _by_path(context.query._with_options)
        joined = [] if is_new else [path for path in options if _is_joined(options, start, path)]
        roots = [each.mapper for each in context.compile_state._entities if getattr(each, "mapper", None)]
        places = [path for path in joined if state.mapper.isa(path[-1].mapper)]
        if not places or any(map(state.mapper.isa, [start[-1].mapper] if start else roots)):
            places.append(start)
        found = {each.key: _filter_at(state, each, places, options, context) for each in state.mapper.attrs}
        context.attributes[key] = {name: each for name, each in found.items() if each}
    return dict(context.attributes[key])


def _path(registry: Any) -> Path:
    return tuple(each if hasattr(each, "key") else "*" for each in registry.path[1::2])


def _by_path(options: Sequence[Any]) -> dict[Path, Any]:
    """A wildcard for all classes has the empty path."""
    found = {_path(each.path): each for option in options if isinstance(option, Load) for each in option.context}
    for option in options:
        if not isinstance(option, Load) and "lazy" in dict(getattr(option, "strategy", None) or ()):
            found[()] = option
    return found


def _strategy(options: dict[Path, Any], path: Path) -> object:
    for option in filter(None, map(options.get, (path, (*path[:-1], "*"), ()))):
        if "lazy" in (strategy := dict(option.strategy or ())):
            return strategy["lazy"]
    return getattr(path[-1], "lazy", "column")


def _is_joined(options: dict[Path, Any], start: Path, path: Path) -> bool:
    steps = [path[: end + 1] for end in range(len(start), len(path))]
    is_below = steps and path[: len(start)] == start and isinstance(path[-1], RelationshipProperty)
    return bool(is_below) and all(_strategy(options, step) in _JOINED for step in steps)


def _filter_at(state: Any, attribute: Any, places: list[Path], options: dict[Path, Any], context: Any) -> Filter | None:
    own = [options[path] for place in places if (path := (*place, attribute)) in options]
    if not isinstance(attribute, RelationshipProperty):
        return Filter({}, (), context, is_own=True) if own and is_expression(attribute) else None
    path = next((path for place in places if (path := (*place, attribute)) in options), (*places[-1], attribute))
    how, is_filtered = _strategy(options, path), any(each._extra_criteria for each in own)
    if how in _NEVER:
        return NEVER_LOADED
    if how not in _EAGER and not own:
        return None
    below = {each[len(path) - 1 :]: option for each, option in options.items() if each[: len(path)] == path}
    if how == "immediate" or (context.refresh_state and how not in _JOINED and attribute.key not in state.callables):
        below.pop((attribute,), None)  # SQLAlchemy itself drops this filter
    is_own = any("eager_from_alias" in each.local_opts or (each._of_type and how in _JOINED) for each in own)
    criteria = _criteria_in(context.query._with_options if how in _EAGER else state.load_options)
    return Filter(below, criteria, context, is_own or (is_filtered and len(places) > 1))


def _criteria_in(options: Sequence[Any]) -> list[Any]:
    return [each for each in options if isinstance(each, util.LoaderCriteriaOption) and each.propagate_to_loaders]


def note_first_options(state: Any) -> None:
    """Call this after Session.refresh(), which drops the filter of selectinload(A.items.and_(...))."""
    with suppress(Exception):
        options, place = _by_path(state.load_options), _path(state.load_path)
        for each in relationships_in(state):
            if (known := noted(state).get(each.key)) and known.statement is not None and (*place, each) in options:
                known.options[each,] = options[(*place, each)]


def is_expression(column: Any) -> bool:
    """Return whether only with_expression() gives this attribute its value."""
    return ("query_expression", True) in getattr(column, "strategy_key", ())


def relationships_in(state: Any) -> list[Any]:
    """Return those that are loaded."""
    loaded = [each for each in state.mapper.relationships if each.key in state.dict]
    return [each for each in loaded if each.lazy not in ("dynamic", "write_only")]


def members_of(collection: Any) -> list[Any]:
    return list(collection.values() if isinstance(collection, dict) else collection)


def filter_of(state: Any, attribute: Any) -> Filter:
    """A lazy load has the criteria of its object's first query."""
    try:
        if not (found := noted(state).get(attribute.key)):
            criteria = _criteria_in(state.load_options)
            found = NEVER_LOADED if attribute.lazy in _NEVER else Filter({}, criteria) if criteria else _NONE
        hash(found.key)
    except Exception:
        return UNKNOWN
    return found


def key_of(mapper: Any) -> list[Any]:
    return [mapper.get_property_by_column(column).class_attribute for column in mapper.primary_key]


def is_among(key: list[Any], states: Sequence[Any]) -> Any:
    if len(key) > 1:
        return tuple_(*key).in_([state.identity for state in states])
    return key[0].in_([state.identity[0] for state in states])


def query_of(session: Any, states: Sequence[Any], names: Sequence[str] = ()) -> Any:
    """As in Session.refresh(), no criteria hide these objects, and the application's hooks add none."""
    mapper = states[0].mapper
    columns = Load(mapper).load_only(*key_of(mapper), *(getattr(mapper.class_, name) for name in names))
    query = Query(mapper, session).filter(is_among(key_of(mapper), states)).options(columns, Load(mapper).lazyload("*"))
    with suppress(Exception):
        query._compile_options += {"_for_refresh_state": True}
    return query


def prepare_query(session: Any, states: Sequence[Any], attribute: Any, how: Filter) -> Callable[[], object] | None:
    """Return a function that loads the attribute of those objects that lack it, or None if private members fail."""
    try:
        if how.key is None and how.is_refresh:
            return lambda: [session.refresh(state.object, [attribute.key]) for state in states]
        if how.key is None:
            statement = how.statement.execution_options(populate_existing=False, yield_per=None, stream_results=False)
            statement._for_update_arg = None
            return (
                (lambda: session.execute(statement, how.parameters).unique(id).all()) if statement.is_select else None
            )
        return partial(list, query_of(session, states).options(_option(how.options, (attribute,)), *how.criteria))
    except Exception:
        return None


def _option(options: dict[Path, Any], path: Path) -> Any:
    """A new member needs the relationships that its siblings have loaded."""
    attribute, conditions = path[-1].class_attribute, options[path]._extra_criteria if path in options else ()
    load = selectinload if len(path) == 1 or _strategy(options, path) in _EAGER else lazyload
    below = [each for each in options if each[:-1] == path and isinstance(each[-1], RelationshipProperty)]
    below = [each for each in below if path[-1].mapper.isa(each[-1].parent)]
    return load(attribute.and_(*conditions) if conditions else attribute).options(
        *(_option(options, each) for each in below)
    )


@contextmanager
def unloading(states: Sequence[Any], *names: str) -> Iterator[None]:
    """Let a query load these attributes. Then put the old values back, and undo what its options have set."""
    saved = [(each, dict(each.committed_state), dict(each.callables), noted(each)) for each in states]
    old = [(state, name, state.dict.pop(name)) for state in states for name in names]
    try:
        for state, name, _ in old:
            state.committed_state.pop(name, None)
        yield
    finally:
        for state, name, value in old:
            state.dict[name] = value
        for state, committed, callables, notes in saved:
            state.committed_state.update(committed)
            state.callables = callables
            note_again(state, notes)
