//! Forms with uploads: `multipart/form-data`.

use decode::HttpRequest;

const MEDIA: [(&str, &str); 9] = [
    ("gif", "image/gif"),
    ("jpg", "image/jpeg"),
    ("jpeg", "image/jpeg"),
    ("png", "image/png"),
    ("svg", "image/svg+xml"),
    ("txt", "text/plain"),
    ("html", "text/html"),
    ("pdf", "application/pdf"),
    ("xml", "application/xml"),
];

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Part {
    pub(crate) name: String,
    /// Of an upload, the name of its file and its media type.
    pub(crate) file: Option<(String, String)>,
    pub(crate) content: Vec<u8>,
}

/// The media type of an upload with this `name`.
pub(crate) fn media_of(name: &str) -> &'static str {
    let known = MEDIA.iter().find(|(suffix, _)| name.rsplit('.').next() == Some(suffix));
    known.map_or("application/octet-stream", |(_, media)| media)
}

pub(crate) fn find(bytes: &[u8], wanted: &[u8]) -> Option<usize> {
    bytes.windows(wanted.len()).position(|window| window[0] == wanted[0] && window == wanted)
}

pub(crate) fn boundary(request: &HttpRequest) -> Option<&str> {
    let media = request.header("content-type").filter(|media| media.starts_with("multipart/form-data"))?;
    Some(media.split_once("boundary=")?.1.split(';').next()?.trim().trim_matches('"'))
}

/// `None` if `request` has no such form.
pub(crate) fn parts(request: &HttpRequest) -> Option<Vec<Part>> {
    let line = format!("\r\n--{}", boundary(request)?).into_bytes();
    let (mut rest, mut parts) =
        (&request.body[find(&request.body, &line[2..])? + line.len() - 2..], Vec::new());
    while !rest.starts_with(b"--") {
        let (part, after) = rest.split_at(find(rest, &line)?);
        let (head, content) = part.split_at(find(part, b"\r\n\r\n")? + 4);
        let head = String::from_utf8_lossy(head);
        let parameter =
            |name: &str| Some(head.split_once(&format!(" {name}=\""))?.1.split('"').next()?.to_owned());
        let mut headers = head.lines().filter_map(|line| line.split_once(':'));
        let media = headers
            .find(|(name, _)| name.eq_ignore_ascii_case("content-type"))
            .map(|(_, media)| media.trim());
        let file =
            parameter("filename").map(|name| (name, media.unwrap_or("application/octet-stream").to_owned()));
        parts.push(Part { name: parameter("name")?, file, content: content.to_vec() });
        rest = &after[line.len()..];
    }
    Some(parts)
}

pub(crate) fn body(boundary: &str, parts: &[Part]) -> Vec<u8> {
    let mut body = Vec::new();
    for Part { name, file, content } in parts {
        let file =
            file.as_ref().map(|(file, media)| format!("; filename=\"{file}\"\r\nContent-Type: {media}"));
        let head = format!(
            "--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"{}\r\n\r\n",
            file.unwrap_or_default()
        );
        body.extend([head.as_bytes(), content, b"\r\n"].concat());
    }
    [body, format!("--{boundary}--\r\n").into_bytes()].concat()
}
