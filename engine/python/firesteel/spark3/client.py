"""The channel, the client and the session of PySpark 3.5."""

from __future__ import annotations

import contextlib
import warnings
from typing import Any

import grpc
from pyspark.errors import PySparkException
from pyspark.sql import types
from pyspark.sql.connect import proto
from pyspark.sql.connect.catalog import Catalog
from pyspark.sql.connect.client import core
from pyspark.sql.connect.conf import RuntimeConf
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.plan import CachedRemoteRelation
from pyspark.sql.connect.session import SparkSession

from firesteel import protocol
from firesteel.patching import rebind, wrap
from firesteel.spark3 import dataframe, expressions, listeners


def install() -> None:
    builder = core.DefaultChannelBuilder = core.ChannelBuilder
    builder.setChannelOption = _set_channel_option
    builder._insecure_channel = lambda self, target: grpc.insecure_channel(target, options=self._channel_options)

    client = core.SparkConnectClient
    client.set_retry_policies = lambda self, policies: self._retry_policy.update(max_retries=0)
    # It would print each plan with its data, for a log that is off.
    client._proto_to_string = lambda self, message: ""

    # The client of 3.5.0 closes its channel without waiting for its own threads.
    warnings.filterwarnings("ignore", "ReleaseExecute failed")

    # `tableExists(…) is False` fails with the booleans of NumPy.
    wrap(Catalog, "_execute_and_fetch", lambda plain, self, catalog: plain(self, catalog).astype(object))

    RuntimeConf.getAll = property(_all_settings)
    RuntimeConf._set_all = _set_all

    SparkSession._get_default_session = classmethod(lambda cls: _unless_stopped(cls._default_session))
    SparkSession.getActiveSession = classmethod(
        lambda cls: _unless_stopped(getattr(cls._active_session, "session", None))
    )
    SparkSession._parse_ddl = lambda self, ddl: self._client._analyze(method="ddl_parse", ddl_string=ddl).parsed
    SparkSession._create_remote_dataframe = lambda self, name: DataFrame(CachedRemoteRelation(name), self)
    wrap(SparkSession.Builder, "getOrCreate", _get_or_create)
    wrap(SparkSession, "stop", _stop)
    rebind({types._parse_datatype_string: _parse_datatype_string})

    for part in (dataframe, expressions, listeners):
        part.install()


def _parse_datatype_string(s: str) -> Any:
    return SparkSession.active()._parse_ddl(s)


def _set_channel_option(self: Any, key: str, value: Any) -> None:
    self._channel_options = list({**dict(self._channel_options), key: value}.items())


def _all_settings(self: Any) -> dict[str, str]:
    return dict(self._client.config(proto.ConfigRequest.Operation(get_all={})).pairs)


def _set_all(self: Any, configs: dict[str, str], silent: bool) -> None:
    for key, value in configs.items():
        try:
            self.set(key, value)
        except PySparkException as error:
            if not silent:
                raise
            warnings.warn(str(error), stacklevel=2)


def _unless_stopped(session: Any) -> Any:
    return None if session is None or session.is_stopped else session


def _get_or_create(plain: Any, self: Any) -> Any:
    SparkSession._default_session = SparkSession._get_default_session()
    return plain(self)


def _stop(plain: Any, self: Any) -> None:
    if hasattr(self._client, "binder") and not self.is_stopped:
        # The driver may have ended already.
        with contextlib.suppress(PySparkException):
            protocol.call(self._client, "ReleaseSession")
    plain(self)
