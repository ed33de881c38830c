//! The address of the HTTP API without its scheme: `host:port`, or `host:port/path` behind a proxy.

/// Validates an address, and removes a final slash. An address without a port is valid only with a `default_port`.
pub fn normalize(text: &str, default_port: Option<u16>) -> Option<String> {
    let (authority, path) = split(text.strip_suffix('/').unwrap_or(text));
    let (host, port) = match authority.rsplit_once(':').filter(|_| !authority.ends_with(']')) {
        Some((host, port)) => (host, port.parse().ok()?),
        None => (authority, default_port?),
    };
    let is_host = !host.is_empty() && host.chars().all(|c| c.is_ascii_alphanumeric() || ".-_[]:".contains(c));
    // The routes already start with /v1, so that path is a mistake.
    (is_host && is_path(path) && path != "/v1").then(|| format!("{host}:{port}{path}"))
}

/// Whether `path` is empty or like `/a/b`. Such a path needs no escaping, and cannot refer to a parent or another host.
pub fn is_path(path: &str) -> bool {
    let is_segment = |segment: &str| {
        !["", ".", ".."].contains(&segment) && segment.chars().all(|c| c.is_ascii_alphanumeric() || ".-_~:".contains(c))
    };
    path.is_empty() || path.strip_prefix('/').is_some_and(|segments| segments.split('/').all(is_segment))
}

/// Splits an address into `host:port` and its path, which may be empty.
pub fn split(address: &str) -> (&str, &str) {
    address.split_at(address.find('/').unwrap_or(address.len()))
}

/// The `Host` header for an address. It omits a default port, because some proxies compare the whole header.
pub fn host_header(address: &str) -> &str {
    let (authority, _) = split(address);
    authority.strip_suffix(":443").or_else(|| authority.strip_suffix(":80")).unwrap_or(authority)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_may_have_a_plain_path_and_a_default_port() {
        for (text, address, host) in
            [("h/a/b/", "h:443/a/b", "h"), ("[::1]/a", "[::1]:443/a", "[::1]"), ("h:8443/", "h:8443", "h:8443")]
        {
            assert_eq!((normalize(text, Some(443)).as_deref(), host_header(address)), (Some(address), host));
        }
        for text in ["/a", "h//a", "h/../a", "h/a?b", "h/#/graphs", "h/a b", "u@h/a", "h:/a", "ftp://h", "h/v1"] {
            assert_eq!(normalize(text, Some(443)), None, "{text}");
        }
        assert_eq!(normalize("h/a", None), None);
    }
}
