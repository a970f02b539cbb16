"""DStreams over our RDDs. PySpark's `DStream` stays, and finds our nodes where it expects the JVM's."""
