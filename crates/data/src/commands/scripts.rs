//! EVAL and its kind. EVALSHA and FCALL are resolved by the gateway, so that groups get the text; what it does not
//! know gets here.

use super::{counted, rows};
use crate::script::{Access, Reach, no_function, run, unknown};
use crate::spec::{Group, Run};

rows! { Group::Scripting, level 1;
    "eval", -3, "write noscript stale skip_monitor no_mandatory_keys",
        &[counted("RW access update", 2)], "2.6.0",
        "Depends on the script that is executed.",
        "Execute a Lua script server side.", Run::Write(|db, args| run(Access::Write(db), args, Reach::Free));
    "eval_ro", -3, "readonly noscript stale skip_monitor no_mandatory_keys",
        &[counted("RO access", 2)], "7.0.0",
        "Depends on the script that is executed.",
        "Execute a read-only Lua script server side.", Run::Read(|db, args| run(Access::Read(db), args, Reach::Free));
    "eval_near", -3, "write noscript stale skip_monitor no_mandatory_keys",
        &[counted("RW access update", 2)], "0.2.0",
        "Depends on the script that is executed.",
        "As EVAL; the script touches no keys but those that begin like one of KEYS.",
        Run::Write(|db, args| run(Access::Write(db), args, Reach::Near));
    "eval_near_ro", -3, "readonly noscript stale skip_monitor no_mandatory_keys",
        &[counted("RO access", 2)], "0.2.0",
        "Depends on the script that is executed.",
        "As EVAL_RO; the script touches no keys but those that begin like one of KEYS.",
        Run::Read(|db, args| run(Access::Read(db), args, Reach::Near));
    "eval_tag", -3, "write noscript stale skip_monitor no_mandatory_keys",
        &[counted("RW access update", 2)], "0.2.0",
        "Depends on the script that is executed.",
        "As EVAL; the script touches no keys but those with the {tag} of one of KEYS.",
        Run::Write(|db, args| run(Access::Write(db), args, Reach::Tagged));
    "eval_tag_ro", -3, "readonly noscript stale skip_monitor no_mandatory_keys",
        &[counted("RO access", 2)], "0.2.0",
        "Depends on the script that is executed.",
        "As EVAL_RO; the script touches no keys but those with the {tag} of one of KEYS.",
        Run::Read(|db, args| run(Access::Read(db), args, Reach::Tagged));
    "evalsha", -3, "write noscript stale skip_monitor no_mandatory_keys",
        &[counted("RW access update", 2)], "2.6.0",
        "Depends on the script that is executed.",
        "Execute a Lua script server side.", Run::Write(|_, _| Err(unknown()));
    "evalsha_ro", -3, "readonly noscript stale skip_monitor no_mandatory_keys",
        &[counted("RO access", 2)], "7.0.0",
        "Depends on the script that is executed.",
        "Execute a read-only Lua script server side.", Run::Read(|_, _| Err(unknown()));
    "fcall", -3, "write noscript stale skip_monitor no_mandatory_keys",
        &[counted("RW access update", 2)], "7.0.0",
        "Depends on the function that is executed.",
        "Invoke a function.", Run::Write(|_, _| Err(no_function()));
    "fcall_ro", -3, "readonly noscript stale skip_monitor no_mandatory_keys",
        &[counted("RO access", 2)], "7.0.0",
        "Depends on the function that is executed.",
        "Invoke a read-only function.", Run::Read(|_, _| Err(no_function()));
    "function", -2, "noscript", &[], "7.0.0",
        "Depends on subcommand.", "A container for function commands.", Run::Gateway;
    "script", -2, "", &[], "2.6.0",
        "Depends on subcommand.", "A container for Lua scripts management commands.", Run::Gateway;
}

pub(super) mod own {
    use super::{Access, Group, Reach, Run, counted, rows, run};

    rows! { Group::Scripting, level 16;
        "eval_tag_own", -3, "write noscript stale skip_monitor no_mandatory_keys",
            &[counted("RW access update", 2)], "0.2.0", "As EVAL.", "As EVAL_TAG; a whole key is no tag.",
            Run::Write(|db, args| run(Access::Write(db), args, Reach::TaggedOwn));
        "eval_tag_own_ro", -3, "readonly noscript stale skip_monitor no_mandatory_keys",
            &[counted("RO access", 2)], "0.2.0", "As EVAL.", "As EVAL_TAG_RO; a whole key is no tag.",
            Run::Read(|db, args| run(Access::Read(db), args, Reach::TaggedOwn));
    }
}
