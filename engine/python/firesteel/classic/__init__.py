"""Makes the client of Spark Connect look and behave as classic PySpark does. README.md in `engine/python` has the map."""

from firesteel.classic import (
    classes,
    column,
    dataframe,
    empty_lists,
    errors,
    group,
    local_data,
    observations,
    readwriter,
    session,
    sql_arguments,
)


def install() -> None:
    for part in (session, dataframe, group, empty_lists, readwriter, column, local_data, errors):
        part.install()
    sql_arguments.install()
    observations.install()

    # Last, because the others take methods from the classic classes.
    classes.install()
