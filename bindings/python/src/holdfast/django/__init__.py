# SPDX-License-Identifier: MIT
"""A Django app whose migrations install the guards' schema.

Add "holdfast.django" to INSTALLED_APPS, and run `manage.py migrate`, also after each upgrade of Holdfast. The schema
prunes itself, and `manage.py holdfast_prune` deletes all expired rows at once. Both commands take `--database`.

Settings:
    HOLDFAST_DEFAULT_STORE: The arguments of `holdfast.configure()`, as a dict.
    HOLDFAST_TAKE_OVER: The option `take_over` of `holdfast.install_guards()`. Each `migrate` applies it, except on
        SQLite.
"""
