"""A session with an Iceberg catalog `lake`, and the same catalog for pyiceberg."""

import rest_server
from pyiceberg.catalog import load_catalog
from pyspark.sql import SparkSession


def connect(kind, directory):
    """Gives the session, pyiceberg's catalog, and the server of a REST catalog."""
    server = rest_server.Catalog(directory) if kind == "rest" else None
    if server:
        ours = theirs = {"type": "rest", "uri": server.uri, "credential": rest_server.CREDENTIAL}
    else:
        ours = {"type": "jdbc", "uri": f"jdbc:sqlite:{directory}/catalog.db", "warehouse": directory}
        theirs = {"type": "sql", "uri": f"sqlite:///{directory}/catalog.db", "warehouse": f"file://{directory}"}
    spark = SparkSession.builder.getOrCreate()
    spark.conf.set("spark.sql.catalog.lake", "org.apache.iceberg.spark.SparkCatalog")
    for key, value in ours.items():
        spark.conf.set(f"spark.sql.catalog.lake.{key}", value)
    return spark, load_catalog("lake", **theirs), server
