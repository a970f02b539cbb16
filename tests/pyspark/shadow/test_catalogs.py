import copy
import os

import metastore_job
import rest_server


def test_glue(team):
    endpoint = os.environ["AWS_ENDPOINT_URL"]
    factory = "com.amazonaws.glue.catalog.metastore.AWSGlueDataCatalogHiveClientFactory"
    team.flags += [
        f"--conf=spark.hadoop.hive.metastore.client.factory.class={factory}",
        f"--conf=spark.hadoop.aws.glue.endpoint={endpoint}",
        "--conf=spark.sql.catalog.ice.catalog-impl=org.apache.iceberg.aws.glue.GlueCatalog",
        f"--conf=spark.sql.catalog.ice.glue.endpoint={endpoint}",
    ]
    metastore_job.prove(team, str(team.work))


def test_a_rest_catalog(team):
    server = rest_server.Catalog(team.work)
    settings = {"": "org.apache.iceberg.spark.SparkCatalog", ".type": "rest", ".uri": server.uri}
    team.flags += [f"--conf=spark.sql.catalog.ice{key}={value}" for key, value in settings.items()]
    team.flags.append(f"--conf=spark.sql.catalog.ice.credential={rest_server.CREDENTIAL}")
    team.run("""
        sql("CREATE NAMESPACE ice.shop")
        for name in ("orders", "dropped", "old_name"):
            numbers(0, 4).writeTo("ice.shop." + name).create()
    """)
    job = """
        sql("DELETE FROM ice.shop.orders WHERE id = 1")
        sql("DROP TABLE ice.shop.dropped PURGE")
        sql("ALTER TABLE ice.shop.old_name RENAME TO shop.new_name")
        sql("CREATE NAMESPACE ice.fresh")
        sql("CREATE TABLE ice.fresh.copied AS TABLE ice.shop.orders")
        rows("SHOW NAMESPACES IN ice")
        for query in ("SHOW TABLES IN ice.shop", "TABLE ice.fresh.copied", "TABLE ice.shop.new_name"):
            rows(query)
        stalling(numbers(8, 9)).writeTo("ice.shop.orders").append()
    """
    team.prove(
        job,
        ["ice.shop.new_name", "ice.shop.orders", "ice.fresh.copied"],
        lambda: copy.deepcopy((server.namespaces, server.tables)),
    )
    assert "not-for-logs" not in (team.home / "shadow/manifest.jsonl").read_text()
