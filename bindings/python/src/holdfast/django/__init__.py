# SPDX-License-Identifier: MIT
"""A Django app whose migrations install the guards' schema.

Add "holdfast.django" to INSTALLED_APPS, and run `manage.py migrate`, also after each upgrade of Holdfast.
"""
