//! Reads the records of a CSV file (RFC 4180), one at a time.
//!
//! A field may be quoted; it can then contain delimiters and line breaks. Quotes are escaped by doubling or,
//! as in Neo4j, with a backslash. LF, CRLF and CR end a record. A byte order mark and empty lines are
//! skipped.

use std::io::{BufReader, Cursor, Read};

use samyama_api::codes;

use crate::ExecError;
use crate::limits::CSV_RECORD_BYTES_MAX;

const BYTE_ORDER_MARK: &[u8] = "\u{FEFF}".as_bytes();

pub struct Reader {
    bytes: std::io::Bytes<BufReader<Box<dyn Read + Send>>>,
    /// A pushed-back byte, returned by the next `take`.
    pushed_back: Option<u8>,
    delimiter: u8,
    /// The line on which the last returned record begins.
    pub line: u64,
    next_line: u64,
}

fn failed(message: String) -> ExecError {
    ExecError {
        code: codes::EXTERNAL_RESOURCE_FAILED,
        ..ExecError::argument_error("InvalidArgumentValue", message)
    }
}

fn read_error(error: std::io::Error) -> ExecError {
    failed(format!("the file cannot be read: {error}"))
}

impl Reader {
    /// # Errors
    /// The file cannot be read.
    pub fn new(mut file: Box<dyn Read + Send>, delimiter: u8) -> Result<Self, ExecError> {
        let mut start = Vec::new();
        (&mut file).take(BYTE_ORDER_MARK.len() as u64).read_to_end(&mut start).map_err(read_error)?;
        if start == BYTE_ORDER_MARK {
            start.clear();
        }
        let file: Box<dyn Read + Send> = Box::new(Cursor::new(start).chain(file));
        let bytes = BufReader::with_capacity(1 << 16, file).bytes();
        Ok(Reader { bytes, pushed_back: None, delimiter, line: 0, next_line: 1 })
    }

    fn take(&mut self) -> Result<Option<u8>, ExecError> {
        if let Some(byte) = self.pushed_back.take() {
            return Ok(Some(byte));
        }
        self.bytes.next().transpose().map_err(read_error)
    }

    /// Returns the next record, or None at the end of the file. An empty field without quotes is None.
    ///
    /// # Errors
    /// The file is unreadable, is not valid UTF-8 CSV, or contains an oversized record.
    pub fn record(&mut self) -> Result<Option<Vec<Option<String>>>, ExecError> {
        loop {
            self.line = self.next_line;
            let mut fields = Vec::new();
            let mut bytes = 0;
            loop {
                let (field, end) = self.field(&mut bytes)?;
                fields.push(field);
                match end {
                    FieldEnd::Field => {}
                    FieldEnd::Record => break,
                    FieldEnd::File if fields.len() == 1 && fields[0].is_none() => return Ok(None),
                    FieldEnd::File => return Ok(Some(fields)),
                }
            }
            if fields.len() > 1 || fields[0].is_some() {
                return Ok(Some(fields));
            }
        }
    }

    /// Reads a field, and returns it with its terminator. `bytes` counts the bytes of the record.
    fn field(&mut self, bytes: &mut usize) -> Result<(Option<String>, FieldEnd), ExecError> {
        let (mut text, mut quoted) = (Vec::new(), false);
        let end = loop {
            *bytes += 1;
            if *bytes > CSV_RECORD_BYTES_MAX {
                return Err(failed(format!(
                    "a record is longer than {CSV_RECORD_BYTES_MAX} bytes: check for an unclosed quote on \
                     line {}",
                    self.line
                )));
            }
            match self.take()? {
                None => break FieldEnd::File,
                Some(byte) if byte == self.delimiter => break FieldEnd::Field,
                Some(b'\n') => break FieldEnd::Record,
                Some(b'\r') => {
                    let next = self.take()?;
                    self.pushed_back = next.filter(|next| *next != b'\n');
                    break FieldEnd::Record;
                }
                Some(_) if quoted => {
                    return Err(failed(format!(
                        "line {}: unexpected data after a closing quote; escape a quote inside a field by \
                         doubling it",
                        self.next_line
                    )));
                }
                Some(b'"') if text.is_empty() => {
                    quoted = true;
                    self.quoted(&mut text, bytes)?;
                }
                Some(byte) => text.push(byte),
            }
        };
        if end == FieldEnd::Record {
            self.next_line += 1;
        }
        if text.is_empty() && !quoted {
            return Ok((None, end));
        }
        let text =
            String::from_utf8(text).map_err(|_| failed(format!("line {} is not valid UTF-8", self.line)))?;
        Ok((Some(text), end))
    }

    /// Reads a quoted field up to its closing quote.
    fn quoted(&mut self, text: &mut Vec<u8>, bytes: &mut usize) -> Result<(), ExecError> {
        loop {
            *bytes += 1;
            if *bytes > CSV_RECORD_BYTES_MAX {
                let line = self.line;
                let message = format!(
                    "a quoted field is longer than {CSV_RECORD_BYTES_MAX} bytes: check for an unclosed \
                     quote on line {line}"
                );
                return Err(failed(message));
            }
            match self.take()? {
                None => {
                    return Err(failed(format!("unclosed quote on line {}", self.line)));
                }
                Some(b'"') => match self.take()? {
                    Some(b'"') => text.push(b'"'),
                    other => {
                        self.pushed_back = other;
                        return Ok(());
                    }
                },
                Some(b'\\') => match self.take()? {
                    Some(escaped @ (b'"' | b'\\')) => text.push(escaped),
                    other => {
                        text.push(b'\\');
                        self.pushed_back = other;
                    }
                },
                Some(byte) => {
                    self.next_line += u64::from(byte == b'\n');
                    text.push(byte);
                }
            }
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum FieldEnd {
    Field,
    Record,
    File,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &'static str) -> Vec<(u64, Vec<Option<String>>)> {
        let mut reader = Reader::new(Box::new(text.as_bytes()), b',').unwrap();
        std::iter::from_fn(|| reader.record().unwrap().map(|record| (reader.line, record))).collect()
    }

    fn fields(fields: &[Option<&str>]) -> Vec<Option<String>> {
        fields.iter().map(|field| field.map(str::to_owned)).collect()
    }

    #[test]
    fn records_and_their_lines() {
        let found = read("\u{FEFF}a,b\r\n1,\n\n\"x\ny\",\"say \"\"hi\"\" \\\"ho\\\"\"\r\"\",z");
        assert_eq!(
            found,
            [
                (1, fields(&[Some("a"), Some("b")])),
                (2, fields(&[Some("1"), None])),
                (4, fields(&[Some("x\ny"), Some("say \"hi\" \"ho\"")])),
                (6, fields(&[Some(""), Some("z")])),
            ]
        );
        assert!(read("").is_empty());
        assert_eq!(
            read("Ａ"),
            [(1, fields(&[Some("Ａ")]))],
            "shares its first byte with the byte order mark"
        );
    }

    #[test]
    fn an_unclosed_quote_reports_its_line() {
        let mut reader = Reader::new(Box::new("a\n\"b".as_bytes()), b',').unwrap();
        reader.record().unwrap();
        assert!(reader.record().unwrap_err().message.contains("line 2"));
    }
}
