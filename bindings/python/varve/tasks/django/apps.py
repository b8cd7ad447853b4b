# SPDX-License-Identifier: MIT OR Apache-2.0
"""Gives the application a label other than `django`."""
from django.apps import AppConfig


class VarveConfig(AppConfig):
    name = "varve.tasks.django"
    label = "varve"
