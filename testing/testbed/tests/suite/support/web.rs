//! HTTP and WebSocket clients for tests.
use serde_json::Value;
use std::io::{Read, Write};
use std::net::{SocketAddrV4, TcpStream};
use test_support::wait::{self, PATIENCE};
use tungstenite::{Message, WebSocket, client};

/// The most pings while a message is awaited.
const MAX_PINGS: usize = 6;

/// An HTTP response.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) head: String,
    pub(crate) body: Value,
}

impl Response {
    /// A text in the body.
    pub(crate) fn text(&self, name: &str) -> &str {
        self.body[name].as_str().unwrap_or_else(|| panic!("no text {name} in {self:?}"))
    }

    /// A header.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        header(&self.head, name)
    }
}

/// An HTTP client of one address, with or without a token.
#[derive(Clone, Debug)]
pub(crate) struct HttpClient {
    pub(crate) address: SocketAddrV4,
    pub(crate) token: Option<String>,
}

/// Gives an order a new id unless it has one, and returns whether it did.
fn give_id(order: &mut Value) -> bool {
    let Some(order) = order.as_object_mut().filter(|order| !order.contains_key("clientOrderId")) else {
        return false;
    };
    order.insert("clientOrderId".to_owned(), format!("{:016x}", rand::random::<u64>()).into());
    true
}

impl HttpClient {
    pub(crate) fn get(&self, path: &str) -> Response {
        self.request_when_current("GET", path, "")
    }

    /// The first answer, also if the node is not current.
    pub(crate) fn get_once(&self, path: &str) -> Response {
        self.request("GET", path, None, "")
    }

    /// On a busy machine a web node can fall behind at any moment. It then says that nothing was done, and this asks again.
    pub(crate) fn request_when_current(&self, method: &str, path: &str, body: &str) -> Response {
        let mut answer = None;
        wait::until(path, || {
            answer.insert(self.request(method, path, None, body)).body["code"] != "notCurrent"
        });
        answer.unwrap()
    }

    /// Whether the node has received the instruments.
    pub(crate) fn has_instruments(&self) -> bool {
        let response = self.get_once("/v1/marketdata/instruments");
        response.body["instruments"].as_array().is_some_and(|all| !all.is_empty())
    }

    /// Sends a request. Requests with the same key are executed once.
    pub(crate) fn request(&self, method: &str, path: &str, key: Option<&str>, body: &str) -> Response {
        self.try_request(method, path, key, body).unwrap_or_else(|error| panic!("{method} {path}: {error}"))
    }

    pub(crate) fn try_request(
        &self,
        method: &str,
        path: &str,
        key: Option<&str>,
        body: &str,
    ) -> std::io::Result<Response> {
        self.try_with_header(method, path, key.map(|key| ("Idempotency-Key", key)), body)
    }

    pub(crate) fn try_with_header(
        &self,
        method: &str,
        path: &str,
        extra: Option<(&str, &str)>,
        body: &str,
    ) -> std::io::Result<Response> {
        let has_key = extra.is_some_and(|(name, _)| name == "Idempotency-Key");
        let mut request = serde_json::from_str::<Value>(body).unwrap_or_default();
        let orders: Vec<_> = match path {
            "/v1/order" if !has_key => vec![&mut request],
            "/v1/order/batch" => {
                let all = request.get_mut("requests").and_then(Value::as_array_mut).into_iter().flatten();
                all.filter_map(|request| request.get_mut("place")).collect()
            }
            _ => Vec::new(),
        };
        let is_changed = orders.into_iter().fold(false, |any, order| give_id(order) | any);
        self.try_verbatim(
            method,
            path,
            extra,
            &if is_changed { request.to_string() } else { body.to_owned() },
        )
    }

    /// Unlike the other methods, it gives no id to an order that lacks one.
    pub(crate) fn try_verbatim(
        &self,
        method: &str,
        path: &str,
        extra: Option<(&str, &str)>,
        body: &str,
    ) -> std::io::Result<Response> {
        let mut stream = TcpStream::connect(self.address)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        let bearer = self.token.as_ref().map(|token| format!("Authorization: Bearer {token}\r\n"));
        let extra = extra.map(|(name, value)| format!("{name}: {value}\r\n"));
        let more = bearer.unwrap_or_default() + extra.unwrap_or_default().as_str();
        let length = body.len();
        let head = format!(
            "{method} {path} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: {length}\r\n{more}\r\n",
            self.address
        );
        stream.write_all((head + body).as_bytes())?;
        // Some servers keep the connection open in spite of the header, so the length of the body counts.
        let (mut answer, mut buffer) = (Vec::new(), [0; 8 << 10]);
        let (head, body) = loop {
            let read = stream.read(&mut buffer)?;
            answer.extend_from_slice(&buffer[..read]);
            let text = String::from_utf8_lossy(&answer);
            if let Some((head, body)) = text.split_once("\r\n\r\n")
                && (read == 0
                    || header(head, "content-length")
                        .is_some_and(|length| length.parse().is_ok_and(|length| body.len() >= length)))
            {
                break (head.to_owned(), body.to_owned());
            }
            if read == 0 {
                return Err(std::io::ErrorKind::UnexpectedEof.into());
            }
        };
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap_or(0);
        let table = || if head.contains("text/csv") { body.as_str().into() } else { Value::Null };
        Ok(Response { status, body: serde_json::from_str(&body).unwrap_or_else(|_| table()), head })
    }
}

fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    let mut lines = head.lines().filter_map(|line| line.split_once(':'));
    lines.find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

/// A WebSocket client.
pub(crate) struct WebSocketClient(WebSocket<TcpStream>);

impl WebSocketClient {
    pub(crate) fn open(address: SocketAddrV4) -> Self {
        let stream = TcpStream::connect(address).expect("the web node listens");
        stream.set_read_timeout(Some(PATIENCE)).expect("a timeout above zero");
        let (socket, _) = client(format!("ws://{address}/v1/stream"), stream).expect("it speaks WebSocket");
        Self(socket)
    }

    pub(crate) fn send(&mut self, message: &Value) {
        let mut message = message.clone();
        message.get_mut("place").map(give_id);
        self.0.send(Message::text(message.to_string())).expect("the web node reads");
    }

    /// Waits for the next message. On a busy machine a web node can be behind at any moment. It then says so in answer to a
    /// subscription, and answers it again later, so that notice is skipped.
    pub(crate) fn receive(&mut self) -> Value {
        self.receive_until(|_| true)
    }

    /// Waits for an error, which may be that notice.
    pub(crate) fn receive_error(&mut self) -> Value {
        self.find(|message| !message["error"].is_null())
    }

    fn read_message(&mut self) -> Value {
        // Pings keep the socket's timeout from expiring.
        for _ in 0..MAX_PINGS {
            if let Message::Text(text) = self.0.read().expect("a message arrives") {
                return serde_json::from_str(&text).expect("messages are JSON");
            }
        }
        panic!("only pings arrive");
    }

    /// Waits for a ping, and answers it.
    pub(crate) fn answer_ping(&mut self) {
        assert!(matches!(self.0.read(), Ok(Message::Ping(_))), "a ping arrives");
        self.0.flush().expect("the web node reads");
    }

    /// Waits for a message that matches.
    pub(crate) fn receive_until(&mut self, mut is_match: impl FnMut(&Value) -> bool) -> Value {
        self.find(|message| {
            (message["subscribe"].is_null() || message["error"]["code"] != "notCurrent") && is_match(message)
        })
    }

    fn find(&mut self, mut is_match: impl FnMut(&Value) -> bool) -> Value {
        for _ in 0..10_000 {
            let message = self.read_message();
            if is_match(&message) {
                return message;
            }
        }
        panic!("no match in 10,000 messages");
    }
}
