"""A master's log and history, at feature level 4."""

import pytest
from deployment import HERE, ROOT

EVENTS = "/api/firesteel/v1/applications/{}/events"
WAITING = "app-20261221031643-0004"


@pytest.fixture(scope="module")
def cluster(deployment):
    deployment.start_master()
    return deployment


@pytest.mark.parametrize(
    ("application", "name", "state", "exit_code"),
    [
        ("app-20261221031637-0001", "regions.sql", "FINISHED", 0),
        ("app-20261221031640-0002", "seven.sh", "FAILED", 7),
        ("app-20261221031640-0003", "endless.sql", "KILLED", 5),
    ],
)
def test_an_ended_application(cluster, application, name, state, exit_code):
    status = cluster.ask("status", application)
    assert (status["name"], status["state"]) == (name, state)
    assert cluster.run("submit", "wait", application).returncode == exit_code
    assert name in cluster.get(f"/app/{application}")

    (end,) = [line for line in cluster.get(EVENTS.format(application)).splitlines() if "application_ended" in line]
    assert state in end


def test_the_page_of_a_stage(cluster):
    assert "regions.sql" in cluster.get("/app/app-20261221031637-0001/statement/2/stage/1")


def test_a_waiting_script_is_started_and_names_its_dialect(cluster):
    assert cluster.ask("status", WAITING)["state"] == "WAITING"
    cluster.start_worker()
    cluster.assert_former_dialect_fails(WAITING)


def test_its_example_is_valid_in_sparks_sql_which_rounds_an_average(deployment):
    deployment.make_sample_data()
    found = deployment.submit("--master=local[2]", ROOT / "examples/pricing-summary.sql")
    released = (HERE / "pricing-summary.txt").read_text()
    assert found == released.replace("0.047758", "0.047759").replace("0.049827", "0.049828")
