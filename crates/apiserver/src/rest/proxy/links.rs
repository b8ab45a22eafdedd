//! Makes the links in a proxied HTML page lead through the proxy.

use crate::api::response::{Body, Response};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use html5gum::emitters::callback::{CallbackEmitter, CallbackEvent};
use html5gum::{Span, Tokenizer};
use http::{StatusCode, header};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use std::ops::Range;

/// How much of a page is held in memory and rewritten. The rest is relayed unchanged.
const MAX_REWRITTEN: usize = 3 << 20;

/// The addresses of a backend.
pub(super) struct Links {
    /// Its own `host:port`.
    pub authority: String,
    /// Its path on this server.
    pub prefix: Bytes,
}

impl Links {
    /// Rewrites a response if it is an HTML page. The proxy never asks for a compressed one.
    pub fn rewrite(self, mut response: Response) -> Response {
        let media_type = response.headers().get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
        if media_type.and_then(|text| text.split(';').next()).map(str::trim) != Some("text/html")
            || response.headers().contains_key(header::CONTENT_ENCODING)
            || matches!(response.status(), StatusCode::SWITCHING_PROTOCOLS | StatusCode::PARTIAL_CONTENT)
        {
            return response;
        }
        response.headers_mut().remove(header::CONTENT_LENGTH);
        response.map(|body| {
            let pieces = stream::once(async move {
                let (mut start, mut rest) = (Vec::new(), body.into_data_stream().map(|Ok(data)| data).fuse());
                while start.len() < MAX_REWRITTEN
                    && let Some(data) = rest.next().await
                {
                    start.extend_from_slice(&data);
                }
                stream::iter(self.pieces(&start.into())).chain(rest)
            });
            Body::stream(StreamBody::new(pieces.flatten().map(|data| Ok(Frame::data(data)))))
        })
    }

    /// Returns the rewritten page. Its pieces share their memory, so that many short links do not multiply its size.
    fn pieces(&self, page: &Bytes) -> Vec<Bytes> {
        let (mut pieces, mut copied) = (Vec::new(), 0);
        for link in find(page) {
            if let Some(path) = page.get(link.clone()).and_then(|link| self.own_path(link))
                && let Some(before) = page.get(copied..link.start)
            {
                pieces.push(page.slice_ref(before));
                pieces.extend((!path.starts_with(&self.prefix)).then(|| self.prefix.clone()));
                copied = link.end - path.len();
            }
        }
        pieces.push(page.slice(copied..));
        pieces
    }

    /// Returns a link from its path on, unless it is relative or leads to another server.
    fn own_path<'a>(&self, link: &'a [u8]) -> Option<&'a [u8]> {
        let path = match ["//", "http://", "https://"].iter().find_map(|start| link.strip_prefix(start.as_bytes())) {
            Some(rest) => {
                let short = [":80", ":443"].iter().find_map(|port| self.authority.strip_suffix(port));
                rest.strip_prefix(self.authority.as_bytes()).or_else(|| rest.strip_prefix(short?.as_bytes()))?
            }
            None => link,
        };
        path.starts_with(b"/").then_some(path)
    }
}

/// Returns the positions of the URLs in a page's attributes.
fn find(page: &[u8]) -> Vec<Range<usize>> {
    let (mut element, mut is_link) = (Vec::new(), false);
    let mut emitter = CallbackEmitter::new(move |event: CallbackEvent<'_>, span: Span<usize>| {
        match event {
            CallbackEvent::OpenStartTag { name } => name.clone_into(&mut element),
            CallbackEvent::CloseStartTag { .. } => element.clear(),
            CallbackEvent::AttributeName { name } => is_link = holds_url(&element, name),
            CallbackEvent::AttributeValue { .. } if is_link => return Some(span.start..span.end),
            _ => {}
        }
        None
    });
    // Otherwise the text of a script would be read as markup.
    emitter.naively_switch_states(true);
    Tokenizer::new_with_emitter(page, emitter).flatten().collect()
}

fn holds_url(element: &[u8], attribute: &[u8]) -> bool {
    matches!(
        (attribute, element),
        (b"href", b"a" | b"area" | b"base" | b"link")
            | (b"src", b"audio" | b"embed" | b"input" | b"script" | b"source" | b"video")
            | (b"src" | b"longdesc", b"frame" | b"iframe" | b"img")
            | (b"action", b"form")
            | (b"formaction", b"button" | b"input")
            | (b"cite", b"blockquote" | b"del" | b"ins" | b"q")
            | (b"usemap", b"img" | b"input" | b"object")
            | (b"codebase", b"applet" | b"object")
            | (b"classid" | b"data", b"object")
            | (b"poster", b"video")
            | (b"background", b"body")
            | (b"icon", b"command")
            | (b"manifest", b"html")
            | (b"profile", b"head")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn relayed(media_type: &str, page: &str, chunk: usize) -> String {
        let frames: Vec<_> =
            page.as_bytes().chunks(chunk).map(|it| Ok(Frame::data(Bytes::copy_from_slice(it)))).collect();
        let body = Body::stream(StreamBody::new(stream::iter(frames)));
        let response = http::Response::builder().header(header::CONTENT_TYPE, media_type).body(body).unwrap();
        let links = Links { authority: "pod:80".into(), prefix: "/proxy".into() };
        String::from_utf8(links.rewrite(response).collect().await.unwrap().to_bytes().into()).unwrap()
    }

    #[tokio::test]
    async fn links_to_the_backend_get_the_prefix() {
        for (page, wanted) in [
            (r#"<a href="/a?b&amp;c">é</a>"#, r#"<a href="/proxy/a?b&amp;c">é</a>"#),
            (
                "é\r\n<IMG alt=/a\r\nSRC=/b><form action = '/'>",
                "é\r\n<IMG alt=/a\r\nSRC=/proxy/b><form action = '/proxy/'>",
            ),
            ("<a href=http://pod/a><a href=//pod:80/proxy/b>", "<a href=/proxy/a><a href=/proxy/b>"),
        ] {
            assert_eq!(relayed("text/html; charset=utf-8", page, 3).await, wanted);
            assert_eq!(relayed("text/plain", page, 3).await, page);
        }
    }

    #[tokio::test]
    async fn nothing_else_changes_wherever_a_page_ends() {
        let page = "<a href=a><a href><a href=''><a href=//other/a><a href=http://pod:8080/a><p href=/a></a href=/a>\
            <!-- <a href=/a> --><script>'<a href=/a>'</script>\0&#x;";
        for end in 0..=page.len() {
            assert_eq!(relayed("text/html", &page[..end], 7).await, page[..end]);
        }
    }

    #[tokio::test]
    async fn a_long_page_arrives_whole() {
        let rest = " ".repeat(MAX_REWRITTEN) + "<a href=/b>";
        assert!(
            relayed("text/html", &format!("<a href=/a>{rest}"), 1 << 16).await == format!("<a href=/proxy/a>{rest}")
        );
    }
}
