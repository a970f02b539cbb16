"""`firesteel compare`: whether two tables have the same schema, partition columns and rows.

Everything that grows with the tables is a query of the engine. This process sees counts and a few examples.
"""
