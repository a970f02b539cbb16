import metastore_job
import servers


def test_a_metastore_over_hdfs(team, tmp_path_factory):
    with servers.hdfs(tmp_path_factory.mktemp("hdfs")) as hdfs:
        settings = {"fs.defaultFS": hdfs.url, "hive.metastore.warehouse.dir": "/warehouse"}
        with servers.metastore(tmp_path_factory.mktemp("hive"), "2.3", settings) as metastore:
            team.flags += [
                f"--conf=spark.hadoop.fs.defaultFS={hdfs.url}",
                f"--conf=spark.hadoop.hive.metastore.uris={metastore.uri}",
            ]
            team.shadow_store = f"{hdfs.url}/trials"
            metastore_job.prove(team, f"{hdfs.url}/data")
