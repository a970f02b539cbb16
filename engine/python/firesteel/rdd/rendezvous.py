"""How the tasks of a barrier stage meet: each connects to the script, proves that it has the key, and exchanges texts."""

from __future__ import annotations

import contextlib
import json
import secrets
import socket
import threading
import time
from multiprocessing import AuthenticationError, connection
from typing import Any, NamedTuple

from pyspark.taskcontext import BarrierTaskContext, BarrierTaskInfo, TaskContext

HANDSHAKE_SECONDS = 10


class BarrierError(RuntimeError):
    """No `OSError`, after which a task would run again, alone."""


class Invitation(NamedTuple):
    address: tuple[str, int]
    key: bytes


def _send(peer: Any, message: Any) -> None:
    peer.send_bytes(json.dumps(message).encode())


def _receive(peer: Any) -> Any:
    return json.loads(peer.recv_bytes())


class Coordinator:
    def __init__(self, host: str, tasks: int) -> None:
        self._listener = socket.create_server((host, 0), backlog=max(tasks, 128))
        self._tasks = tasks
        self.invitation = Invitation(self._listener.getsockname()[:2], secrets.token_bytes(32))

    def serve(self, start_seconds: float) -> None:
        """Answers each round with the messages of all tasks, until one of them has ended."""
        with self._listener, contextlib.ExitStack() as stack, contextlib.suppress(EOFError, OSError):
            peers: dict[int, Any] = {}
            deadline = time.monotonic() + start_seconds
            while len(peers) < self._tasks:
                self._listener.settimeout(max(deadline - time.monotonic(), 0.001))
                peers.update(self._admit(stack))
            self._listener.close()

            in_order = [peers[partition] for partition in sorted(peers)]
            while True:
                messages = [_receive(peer) for peer in in_order]
                for peer in in_order:
                    _send(peer, messages)

    def _admit(self, stack: contextlib.ExitStack) -> dict[int, Any]:
        with self._listener.accept()[0] as accepted:
            peer = connection.Connection(accepted.dup().detach())
            # A stranger who says nothing must not hold up the tasks.
            timer = threading.Timer(HANDSHAKE_SECONDS, accepted.shutdown, [socket.SHUT_RDWR])
            timer.start()
            try:
                connection.deliver_challenge(peer, self.invitation.key)
                connection.answer_challenge(peer, self.invitation.key)
                return {_receive(peer): stack.enter_context(peer)}
            except (AuthenticationError, EOFError, OSError):
                peer.close()
                return {}
            finally:
                timer.cancel()

    def stop(self) -> None:
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)


class Context(BarrierTaskContext):  # type: ignore[misc]
    """What `BarrierTaskContext.get()` returns."""

    @classmethod
    def enter(cls, invitation: Invitation, partition: int) -> Any:
        """Waits until all tasks run."""
        context: Any = object.__new__(cls)
        vars(context).update(vars(TaskContext.get()), _partitionId=partition)
        try:
            context._peer = connection.Client(invitation.address, authkey=invitation.key)
        except (EOFError, OSError) as error:
            raise BarrierError(f"a barrier task cannot reach its script at {invitation.address}: {error}") from None

        with socket.fromfd(context._peer.fileno(), socket.AF_INET, socket.SOCK_STREAM) as own:
            _send(context._peer, partition)
            context._addresses = context.allGather("{}:{}".format(*own.getsockname()))
        TaskContext._taskContext = context
        return context

    def allGather(self, message: str = "") -> list[str]:
        if not isinstance(message, str):
            raise TypeError(f"the message has to be a string, not {type(message).__name__}")
        with contextlib.suppress(EOFError, OSError):
            _send(self._peer, message)
            return list(_receive(self._peer))
        raise BarrierError("another task of the barrier stage has ended before this call, or has found no free core")

    def barrier(self) -> None:
        self.allGather()

    def getTaskInfos(self) -> list[Any]:
        return list(map(BarrierTaskInfo, self._addresses))

    def close(self) -> None:
        self._peer.close()
