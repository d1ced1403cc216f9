"""Defines the custom resources as frozen pydantic models: their names, specs, statuses and conditions.

Each kind has one file, such as `defrag` or `connection`. `schema` has the base classes and `fields` the field
types. Objects from the Kubernetes API are parsed here, and refused with the path of the invalid field. This
package must not know how objects are read or written, nor what is done with them.
"""
