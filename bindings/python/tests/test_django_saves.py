# SPDX-License-Identifier: MIT
"""Django's saves under a lock must not undo a rival's change."""

import asyncio
import copy
import pickle
import subprocess
import sys
import uuid
from contextlib import contextmanager, nullcontext, suppress
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import cache

import pytest
from asgiref.sync import async_to_sync, sync_to_async
from django.apps.registry import Apps
from django.conf import settings
from django.contrib.postgres.fields import ArrayField
from django.core.serializers.json import DjangoJSONEncoder
from django.db import models
from django.db.transaction import atomic
from django.test.utils import CaptureQueriesContext

import holdfast
from databases import only
from support import PATIENCE

each_dialect = only("django")


class LowerField(models.CharField):
    def get_prep_value(self, value):
        return value.lower()


class TagsField(models.TextField):
    def get_prep_value(self, value):
        return ",".join(sorted(value))

    def from_db_value(self, value, *_):
        return value.split(",")


@cache
def model():
    """Django is set up only with the first bank."""

    class Item(models.Model):
        balance = models.IntegerField(default=100)
        status = models.CharField(max_length=9, default="new")
        price = models.DecimalField(max_digits=6, decimal_places=2, default=1)
        parts = models.JSONField(default=dict)
        blob = models.BinaryField(default=b"1")
        file = models.FileField(null=True)
        seen = models.DateTimeField(null=True)
        address = models.GenericIPAddressField(null=True)
        mail = LowerField(max_length=20)
        tags = TagsField(default=lambda: ["a"])
        updated = models.DateTimeField(auto_now=True)

        class Meta:
            app_label, db_table = uuid.uuid4().hex, "saved_item"

    return Item


@cache
def special_model():
    """Only the models of an installed application know their reverse relations."""
    registry = Apps(["json"])

    class Plain(models.Model):
        balance = models.IntegerField(default=100)

        class Meta:
            apps, app_label, db_table = registry, "json", "saved_plain"

    class Special(Plain):
        owner = models.ForeignKey(Plain, models.CASCADE, null=True, related_name="owned")

        class Meta:
            apps, app_label, db_table = registry, "json", "saved_special"

    return Special


@pytest.fixture
def items(bank):
    with bank.db.schema_editor() as editor:
        editor.create_model(model())
    yield model().objects.using(bank.db.alias)
    bank.run("DROP TABLE saved_item")


@pytest.fixture
def specials(bank):
    with bank.db.schema_editor() as editor:
        editor.create_model(special_model().__base__)
        editor.create_model(special_model())
    yield special_model().objects.using(bank.db.alias)
    bank.run("DROP TABLE saved_special")
    bank.run("DROP TABLE saved_plain")


@pytest.fixture
def locked(bank, name):
    @contextmanager
    def block(*named):
        with bank.begun():
            holdfast.lock_in(bank.db, name, refresh=named)
            yield

    return block


def through_pickle(item):
    return through(lambda state: pickle.loads(pickle.dumps(state)), item)


def through(transfer, item):
    """These models are in no installed application, so pickle and copy cannot find their class."""
    new = model().__new__(model())
    new.__setstate__(transfer(item.__reduce__()[2]))
    return new


def now():
    return datetime.now(UTC if settings.USE_TZ else None)


@pytest.mark.parametrize("origin", ["created", "created in bulk", "loaded", "cached"])
@each_dialect
def test_a_save_that_would_undo_a_change_is_refused(items, locked, origin):
    item = items.bulk_create([model()(pk=1)])[0] if origin == "created in bulk" else items.create()
    item = item if origin.startswith("created") else items.get()
    if origin == "cached":
        item = through_pickle(item)
    items.update(balance=70)
    item.balance -= 5
    for save in item.save, lambda: items.bulk_update([item], ["balance"]):
        with pytest.raises(holdfast.OutdatedObject, match=r"Item.balance has changed .* refresh="), locked():
            save()
    with locked(item):
        item.balance -= 5
        item.save()
    assert items.get().balance == 65


@each_dialect
def test_an_upsert_is_checked(bank, items, locked):
    item = items.create()
    target = ["id"] if bank.db.features.supports_update_conflicts_with_target else None
    items.update(balance=70)
    with locked():
        items.bulk_create([item], update_conflicts=True, update_fields=["price"], unique_fields=target)
    with pytest.raises(holdfast.OutdatedObject, match=r"Item.balance"), locked():
        items.bulk_create([item], update_conflicts=True, update_fields=["balance"], unique_fields=target)


@each_dialect
def test_the_object_of_a_parent_class_is_checked(specials, locked):
    specials.create()
    parent = specials.get().plain_ptr
    specials.update(balance=70)
    with pytest.raises(holdfast.OutdatedObject, match=r"Plain.balance"), locked():
        parent.save()


@each_dialect
def test_a_save_may_follow_the_add_of_a_related_manager(specials, locked):
    owner, member = specials.create(), specials.create()
    with locked():
        owner.owned.add(member)
        member.save()
    specials.update(owner=member)
    member.owner = member  # as the rival has done
    with pytest.raises(holdfast.OutdatedObject, match=r"Special.owner"), locked():
        member.save()


@each_dialect
@pytest.mark.parametrize("failure", [holdfast.SerializationFailure, TimeoutError])
@pytest.mark.parametrize("is_first_locked", [True, False])
@pytest.mark.parametrize("amounts", [[30], [25, 5]], ids=["one debit", "two debits"])
def test_a_retry_does_not_debit_twice(bank, items, locked, failure, is_first_locked, amounts):
    def debit():
        for amount in amounts:
            item.balance -= amount
            item.save()

    item = items.create(balance=100)
    with suppress(failure), locked() if is_first_locked else bank.begun():
        debit()
        raise failure("try again")
    with pytest.raises(holdfast.OutdatedObject, match="make it twice"), locked():
        debit()
    item.refresh_from_db()
    with locked():
        debit()
    assert items.get().balance == 70


@each_dialect
def test_a_save_that_was_rolled_back_does_not_count(bank, items, locked):
    item = items.create()

    def fail_to_save(block, balance):
        with suppress(KeyError), block:
            item.balance = balance
            item.save()
            item.save()
            raise KeyError

    fail_to_save(locked(), 90)
    with locked():
        item.save()
        fail_to_save(atomic(bank.db.alias), 85)
    fail_to_save(locked(), 70)
    items.update(balance=70)
    with pytest.raises(holdfast.OutdatedObject, match=r"Item.balance"), locked():
        item.save()


@each_dialect
def test_a_save_does_not_bring_a_deleted_row_back(items, locked):
    item = items.create()
    items.all().delete()
    with pytest.raises(holdfast.OutdatedObject, match="deleted"), locked():
        item.save()
    with locked():
        item.pk = None
        item.save()
    assert items.count() == 1


@each_dialect
def test_a_value_that_was_edited_in_place_is_checked(items, locked):
    items.create(parts={"a": []})
    item = items.get()
    item.parts["a"].append(1)
    with locked():
        item.save()
    items.update(parts={"a": [1, 2]})
    item.parts["a"].append(2)
    with pytest.raises(holdfast.OutdatedObject, match=r"Item.parts"), locked():
        item.save()


@each_dialect
def test_a_save_that_undoes_nothing_passes(items, locked):
    item = items.create(balance="7", price=Decimal("1.239"), parts={1: (2,)}, seen=now() - timedelta(days=1))
    items.update(updated=now())
    item.seen = now()
    with locked():
        item.save()
    items.update(balance=70)
    with locked():
        item.save(update_fields=["price"])
        item.balance = models.F("balance") - 5
        item.save()
    item.refresh_from_db()
    item.balance += 1
    items.bulk_update([item], ["balance"])
    with locked():
        item.save()
    assert items.get().balance == 66


@each_dialect
def test_a_field_may_change_the_value_that_it_stores(bank, items, locked):
    item = items.create(address="", mail="Ada@X.org", tags=["b", "a"])
    with locked():
        item.save()
    bank.outside("UPDATE saved_item SET mail = 'ADA@X.ORG'")
    with pytest.raises(holdfast.OutdatedObject, match=r"Item.mail"), locked():
        item.save()


@only("psycopg-django")
def test_an_array_may_change_the_members_that_it_stores(bank, locked):
    class Job(models.Model):
        log = ArrayField(models.JSONField(encoder=DjangoJSONEncoder))

        class Meta:
            app_label = uuid.uuid4().hex

    with bank.db.schema_editor() as editor:
        editor.create_model(Job)
    jobs = Job.objects.using(bank.db.alias)
    job = jobs.create(log=[{"at": now()}])
    with locked():
        job.log.append({"at": now()})
        jobs.filter(pk=job.pk).update(log=job.log)
        job.save()
    jobs.update(log=[{"at": now() + timedelta(days=1)}])
    with pytest.raises(holdfast.OutdatedObject, match=r"Job.log"), locked():
        job.save()


@each_dialect
def test_a_save_after_the_commit_is_not_checked(bank, items, local, name):
    item = items.create()
    with local.lock(name).transaction(bank.db):
        bank.db.on_commit(item.save)


@each_dialect
def test_only_an_earlier_object_costs_a_query(bank, items, locked):
    earlier, named = items.create(), items.create()
    with locked(named):
        for item, count in (earlier, 2), (earlier, 1), (named, 1), (items.get(pk=named.pk), 1):
            with CaptureQueriesContext(bank.db) as queries:
                item.save()
            assert len(queries) == count


@each_dialect
def test_a_recent_time_is_no_exception(items, locked):
    item = items.create(seen=now() - timedelta(days=1))
    items.update(seen=now())
    item.seen = now()
    with pytest.raises(holdfast.OutdatedObject, match=r"Item.seen .* lock_only"), locked():
        item.save()


@each_dialect
def test_a_pickle_has_only_the_objects_own_values(items):
    item = items.get(pk=items.create(parts={"token": "secret"}).pk)
    item.parts = {}
    pickled = pickle.dumps(item.__reduce__()[2])
    assert b"secret" not in pickled and b"holdfast" not in pickled
    assert b"holdfast" not in pickle.dumps(item._state) and pickle.loads(pickle.dumps(item._state)).db == items.db


@each_dialect
def test_a_cached_object_may_be_changed_and_saved(items, locked):
    item = through_pickle(items.get(pk=items.create().pk))
    item.balance -= 5
    with locked():
        item.save()
    assert items.get().balance == 95


@each_dialect
@pytest.mark.parametrize("make_copy", [copy.copy, copy.deepcopy])
def test_a_copy_is_checked_as_its_original_is(items, locked, make_copy):
    item = items.get(pk=items.create().pk)
    item.status = "edited"
    with locked():
        through(make_copy, item).save()
    assert items.get().status == "edited"
    item = items.get()
    items.update(balance=70)
    with pytest.raises(holdfast.OutdatedObject, match=r"Item.balance has changed in the database since"), locked():
        through(make_copy, item).save()
    assert not any("holdfast" in name for name in vars(item.__getstate__()["_state"]))


@each_dialect
def test_the_error_for_a_pickle_names_a_remedy_that_keeps_its_edit(items, locked):
    item = items.get(pk=items.create().pk)
    item.status = "edited"
    with pytest.raises(holdfast.OutdatedObject, match=r"pickled.* repeat your edits.* would discard"), locked():
        through_pickle(item).save()


@each_dialect
def test_a_field_that_was_fetched_for_all_peers_is_checked(items, locked):
    items.bulk_create([model()(pk=1), model()(pk=2)])
    first, second = items.defer("balance").fetch_mode(models.FETCH_PEERS)
    assert first.balance == 100
    items.update(balance=70)
    with pytest.raises(holdfast.OutdatedObject, match=r"Item.balance"), locked():
        second.save()


@each_dialect
def test_a_model_with_its_own_from_db_is_checked(bank, items, locked):
    class Custom(model()):
        class Meta:
            proxy, app_label = True, uuid.uuid4().hex

        @classmethod
        def from_db(cls, db, field_names, values, **_):
            instance = cls(*values)
            instance._state.adding, instance._state.db = False, db
            return instance

    items.create()
    with locked():
        (item := Custom.objects.using(bank.db.alias).get()).save()
    item = Custom.objects.using(bank.db.alias).get()
    items.update(balance=70)
    with pytest.raises(holdfast.OutdatedObject, match=r"Custom.balance"), locked():
        item.save()


@each_dialect
def test_the_check_is_none_of_the_applications_receivers(items, locked):
    item = items.create()
    items.update(balance=70)
    assert not models.signals.pre_save.has_listeners(model()) and not models.signals.post_save.has_listeners(model())
    with pytest.raises(holdfast.OutdatedObject), locked():
        item.save()


# The program's own writes


def own_update(items, item):
    items.filter(pk=item.pk).update(balance=70, status="running")


def own_claim(items, item):
    items.filter(pk__in=[str(item.pk)]).filter(balance=100, status="new").update(balance=70, status="running")


def own_save(items, item):
    for _ in range(2):
        other = items.get(pk=item.pk)
        other.balance, other.status = other.balance - 15, "running"
        other.save(update_fields=["balance", "status"])


@each_dialect
@pytest.mark.parametrize("write", [own_update, own_claim, own_save])
def test_a_write_under_the_same_lock_is_no_rivals(items, locked, write):
    item = items.create()
    with locked():
        write(items, item)
        item.balance, item.status = 70, "done"
        item.save()
    assert items.values_list("balance", "status").get() == (70, "done")


@each_dialect
@pytest.mark.parametrize("write", [own_update, own_claim, own_save])
@pytest.mark.parametrize("case", ["an old status", "an old balance", "a sum", "an earlier sum"])
def test_a_save_does_not_undo_an_own_write_with_an_old_value_or_a_sum(items, locked, write, case):
    item = items.create()
    stale = "status" if case == "an old status" else "balance"
    with pytest.raises(holdfast.OutdatedObject, match=rf"Item.{stale} .* own write.* lock_only"), locked():
        if case == "an earlier sum":
            item.balance -= 5
        write(items, item)
        if case == "an old status":
            item.balance = 70
        else:
            item.status = "done"
        if case == "a sum":
            item.balance -= 5
        item.save()


@each_dialect
@pytest.mark.parametrize("write", [own_update, own_claim, own_save])
@pytest.mark.parametrize("case", ["a reset", "the written value", "that value ahead"])
def test_a_number_that_was_assigned_may_replace_an_own_write(items, locked, write, case):
    item = items.create()
    with locked():
        if case == "that value ahead":
            item.balance = 70
        write(items, item)
        if case != "that value ahead":
            item.balance = 5 if case == "a reset" else 70
        item.balance -= 5
        item.save(update_fields=["balance"])
    assert items.get().balance == (0 if case == "a reset" else 65)


@each_dialect
@pytest.mark.parametrize("is_atomic", [False, True])
def test_a_claim_before_the_lock_is_no_rivals(bank, items, locked, is_atomic):
    item = items.create()
    with bank.begun() if is_atomic else nullcontext():
        own_claim(items, item)
    with locked():
        item.save(update_fields=["status"])
    assert items.get().status == "new"


def own_loose_claim(items, item):
    waiting = items.filter(pk=item.pk, status__in=("new", "planned"), seen__isnull=True, balance__gt=0)
    waiting.update(balance=70, status="running", seen=now())


EARLIER_WRITES = [own_update, own_loose_claim]


@each_dialect
@pytest.mark.parametrize("write", [*EARLIER_WRITES, own_claim])
@pytest.mark.parametrize("is_atomic", [False, True])
@pytest.mark.parametrize("origin", [lambda item: item, through_pickle], ids=["loaded", "queued"])
def test_a_new_status_may_replace_an_own_write_before_the_lock(bank, items, locked, write, is_atomic, origin):
    item = origin(items.get(pk=items.create().pk))
    with bank.begun() if is_atomic else nullcontext():
        write(items, item)
    with locked():
        item.status, item.seen = "done", now()
        item.save(update_fields=["status", "seen"])
    assert items.get().status == "done"


@each_dialect
@pytest.mark.parametrize("write", EARLIER_WRITES)
@pytest.mark.parametrize("case", ["the old status", "the same debit", "a later rival", "a rollback"])
def test_an_own_write_before_the_lock_does_not_excuse_every_save(bank, items, locked, write, case):
    item = items.create()
    with suppress(KeyError), bank.begun():
        write(items, item)
        if case == "a rollback":
            raise KeyError
    if case != "the old status":
        item.balance, item.status = 70, "done"
    bank.outside(f"UPDATE saved_item SET status = '{'stopped' if case == 'a later rival' else 'running'}'")
    with pytest.raises(holdfast.OutdatedObject), locked():
        item.save(update_fields=["balance" if case == "the same debit" else "status"])


@only("sqlite3-django")
def test_a_claim_outlasts_many_other_writes(items, locked):
    item, others = items.create(), items.bulk_create(model()() for _ in range(4000))
    own_loose_claim(items, item)
    items.filter(pk__in=[each.pk for each in others]).update(status="old", seen=now(), mail="ada")
    with locked():
        item.status = "done"
        item.save(update_fields=["status"])


@only("sqlite3-django")
@pytest.mark.parametrize("write", [*EARLIER_WRITES, own_claim])
def test_a_task_that_shares_the_connection_is_a_rival(items, locked, write):
    def finish(item):
        with locked():
            item.status = "done"
            item.save(update_fields=["status"])

    async def run():
        await sync_to_async(write)(items, mine)
        await asyncio.create_task(sync_to_async(write)(items, theirs))
        with pytest.raises(holdfast.OutdatedObject):
            await sync_to_async(finish)(theirs)
        await sync_to_async(finish)(mine)

    mine, theirs = items.create(), items.create()
    async_to_sync(run)()


@each_dialect
@pytest.mark.parametrize("write", [own_claim, own_save])
def test_an_own_write_does_not_hide_a_rivals(bank, items, locked, write):
    item = items.create()
    bank.outside("UPDATE saved_item SET status = 'running'")
    with pytest.raises(holdfast.OutdatedObject, match=r"Item.status"), locked():
        write(items, item)
        item.save(update_fields=["status"])


@each_dialect
@pytest.mark.parametrize("case", ["rolled back", "another row", "an earlier lock"])
def test_a_write_that_is_not_the_cause_does_not_count(bank, items, locked, case):
    item, other = items.create(), items.create()
    with suppress(KeyError), locked():
        (own_save if case == "an earlier lock" else own_claim)(items, other if case == "another row" else item)
        if case == "rolled back":
            raise KeyError
    bank.outside("UPDATE saved_item SET status = 'running'")
    with pytest.raises(holdfast.OutdatedObject, match=r"Item.status"), locked():
        item.save(update_fields=["status"])


@each_dialect
def test_a_loop_may_count_its_attempts(items, locked):
    item = items.create(balance=0)
    for attempt in 1, 2:
        with suppress(TimeoutError), locked():
            item.balance = attempt
            item.save()
            if attempt == 1:
                raise TimeoutError
    assert items.get().balance == 2
    del item.balance
    assert item.balance == items.defer("balance").get().balance == 2 and model().balance.field.name == "balance"


# These need a process of their own

WITHOUT_THE_APP = """
import holdfast, django
from django.conf import settings
settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
django.setup()
from django.db import connection, models, transaction
from django.db.migrations.recorder import MigrationRecorder
recorder = MigrationRecorder(connection)
recorder.record_applied("app", "old")
row = recorder.migration_qs.get()
print(hasattr(models.Model.from_db, "__wrapped__"), hasattr(models.signals.pre_save.send, "__wrapped__"))
holdfast.install_guards(connection)
with transaction.atomic():
    holdfast.lock_in(connection, "row")
    recorder.migration_qs.get().save()
    row.refresh_from_db(fields=["app"])
    print("saved")
    row.save()"""


def test_without_the_app_an_import_changes_nothing_and_an_earlier_object_is_refused():
    command = [sys.executable, "-c", WITHOUT_THE_APP]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.stdout == "False False\nsaved\n" and "add 'holdfast.django' to INSTALLED_APPS" in done.stderr


GENERIC_RELATION = """
import django, holdfast
from django.conf import settings
database = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
settings.configure(INSTALLED_APPS=["django.contrib.contenttypes", "holdfast.django"], DATABASES={"default": database})
django.setup()
from django.contrib.contenttypes import fields
from django.core.management import call_command
from django.db import connection, models, transaction

class Tag(models.Model):
    content_type = models.ForeignKey("contenttypes.ContentType", models.CASCADE, null=True)
    object_id = models.IntegerField(null=True)
    target = fields.GenericForeignKey()
    class Meta: app_label = "contenttypes"

class Post(models.Model):
    tags = fields.GenericRelation(Tag)
    class Meta: app_label = "contenttypes"

call_command("migrate", verbosity=0)
with connection.schema_editor() as editor:
    editor.create_model(Tag)
    editor.create_model(Post)
post, tag = Post.objects.create(), Tag.objects.create()
with transaction.atomic():
    holdfast.lock_in(connection, "post")
    post.tags.add(tag)
    tag.save()
print(post.tags.count())
"""


def test_a_save_may_follow_the_add_of_a_generic_relation():
    assert subprocess.check_output([sys.executable, "-B", "-c", GENERIC_RELATION], text=True, timeout=120) == "1\n"
