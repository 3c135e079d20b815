//! Which names clients may give.

use super::{Clause, Code, ContractError};
use data::{MAX_NAME, is_name};

/// Whether a keyspace of this name may be created by a client.
pub fn check_name(name: &str) -> Result<(), ContractError> {
    let refuse =
        |code, message| Err(ContractError { code, clause: Clause::Whole, message, nearest: None });
    if !is_name(name) {
        let shown: String = name.chars().take(MAX_NAME).collect();
        let message =
            format!("`{}` is not a name: [A-Za-z][A-Za-z0-9_.-]{{0,63}}", shown.escape_debug());
        return refuse(Code::Syntax, message);
    }
    if reserved(name) {
        let message = format!("`{name}` is reserved (default, catalog, and db<number> for SELECT)");
        return refuse(Code::Invalid, message);
    }
    Ok(())
}

/// Whether a zone may have this name.
pub fn check_zone(name: &str) -> Result<(), ContractError> {
    if is_name(name) {
        return Ok(());
    }
    let shown: String = name.chars().take(MAX_NAME).collect();
    let message =
        format!("`{}` is no zone's name: [A-Za-z][A-Za-z0-9_.-]{{0,63}}", shown.escape_debug());
    Err(ContractError { code: Code::Syntax, clause: Clause::Zone, message, nearest: None })
}

/// Whether SELECT of a number means this keyspace.
pub(crate) fn is_numbered(name: &str) -> bool {
    let is_number = |digits: &str| !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit());
    is_name(name) && name.strip_prefix("db").is_some_and(is_number)
}

fn reserved(name: &str) -> bool {
    matches!(name, "default" | "catalog") || is_numbered(name)
}
