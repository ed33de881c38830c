"""Resolves the addresses and credentials of a cluster, by the rules of the command line."""

import os
import re
import ssl
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from antfarm.errors import ConfigurationError

VARIABLES = ("ANTFARM_SERVER", "ANTFARM_TOKEN", "ANTFARM_CA")
DEFAULT_SERVERS = "http://127.0.0.1:7101,http://127.0.0.1:7102,http://127.0.0.1:7103"

# The variables of the active `antfarm.dev()` blocks, innermost last.
dev_environments: list[Mapping[str, str]] = []

_ADDRESS = re.compile(r"([\w-]+(?:\.[\w-]+)*\.?|\[[\w:.]+\])(?::(\d{1,5}))?((?:/[\w.~:-]+)*)/?", re.ASCII)


@dataclass(frozen=True)
class Settings:
    servers: tuple[str, ...]
    token: str = field(repr=False)
    tls: ssl.SSLContext


def resolve(servers: str | Sequence[str] | None, token: str | None, ca: str | os.PathLike[str] | None) -> Settings:
    env = dev_environments[-1] if dev_environments and servers is None else os.environ
    servers = env.get("ANTFARM_SERVER", DEFAULT_SERVERS) if servers is None else servers
    token = (env.get("ANTFARM_TOKEN", "") if token is None else token).strip()
    ca = env.get("ANTFARM_CA") if ca is None else os.fspath(ca)
    if not (token.isascii() and token.isprintable()):
        raise ConfigurationError("the token has characters other than printable ASCII")
    if ca == "":  # as "unset", it could cause the token to be sent without TLS
        raise ConfigurationError("the path of the CA file is empty; name a file, or unset ANTFARM_CA")
    addresses = [text.strip() for text in (servers.split(",") if isinstance(servers, str) else servers)]
    if not addresses:
        raise ConfigurationError("no queen address was given")
    schemes = {text.partition("://")[0] for text in addresses}
    is_secure = "https" in schemes or (ca is not None and "http" not in schemes)
    urls = tuple(_url(text, is_secure) for text in addresses)
    try:
        # A context without certificates saves the time to load them.
        tls = ssl.create_default_context(cafile=ca) if is_secure else ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    except OSError as error:
        raise ConfigurationError(f"cannot load the CA file {ca}: {error}") from None
    return Settings(urls, token, tls)


def _url(text: str, is_secure: bool) -> str:
    scheme, default_port = ("https://", 443) if is_secure else ("http://", 80)
    if match := _ADDRESS.fullmatch(text.removeprefix(scheme)):
        host, port, path = match[1], int(match[2] or default_port), match[3]
        is_path = path != "/v1" and not {".", ".."} & set(path.split("/"))
        if (match[2] or text.startswith(scheme)) and port < 1 << 16 and is_path:
            return f"{scheme}{host}:{port}{path}"
    raise ConfigurationError(
        f"{text!r} is not a queen address: expected http://host:port, or https://host:port for all queens, "
        "with a /path only for a proxy"
    )
