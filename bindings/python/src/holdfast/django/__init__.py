# SPDX-License-Identifier: MIT
"""A Django app whose migrations install the guards' schema.

Add "holdfast.django" to INSTALLED_APPS, and run `manage.py migrate`, also after each upgrade of Holdfast. Run
`manage.py holdfast_prune` daily. Both commands take `--database`.

Settings:
    HOLDFAST_DEFAULT_STORE: The arguments of `holdfast.configure()`, as a dict.
    HOLDFAST_TAKE_OVER: The option `take_over` of `holdfast.install_guards()`. Each `migrate` applies it, except on
        SQLite.
"""
