"""`firesteel check`: what would be refused in a team's jobs, found without running them.

`sources` and `python_code` find what the files use. `engine` and `python_api` ask the product's own parser, tables and
classes about it, so no list of what is missing is kept here.
"""
