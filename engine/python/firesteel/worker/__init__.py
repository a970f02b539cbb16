"""Runs users' functions in an executor. Needs pyarrow, pandas and PySpark, and neither gRPC nor the driver."""
