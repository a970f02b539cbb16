"""Random inputs of readers and parsing functions, which Spark judges. See README.md."""
