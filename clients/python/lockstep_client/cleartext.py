"""Decides where a token may be sent: over TLS, or to this host."""

import ipaddress
from collections.abc import Iterable
from urllib.parse import urlsplit


def is_exposed(url: str) -> bool:
    """Whether others on the network can read what is sent to this URL. Names are not looked up, since the answer can change."""
    parts = urlsplit(url)
    if parts.scheme in ("https", "wss"):
        return False
    # HTTP libraries disagree on whether a backslash ends the host.
    if "\\" in parts.netloc:
        return True
    try:
        address = ipaddress.ip_address(parts.hostname or "")
    except ValueError:
        return parts.hostname != "localhost"
    return not (getattr(address, "ipv4_mapped", None) or address).is_loopback


def refusal(addresses: Iterable[str], proxy: str | None, option: str) -> str | None:
    """Says why no token may be sent to these addresses, if so. `option` is how the caller spells the exception."""
    for address in addresses:
        # A proxy sees the whole request unless the address has TLS.
        for hop in [address, proxy] if proxy and not address.startswith("https://") else [address]:
            if is_exposed(hop):
                return (
                    f"the token would cross the network to {urlsplit(hop).hostname} unencrypted: use the web node's https:// address. "
                    f"On a private link, {option} sends it anyway"
                )
    return None
