"""The error that ends the command with exit code 2."""


class MeasurementError(Exception):
    """The score cannot be measured."""
