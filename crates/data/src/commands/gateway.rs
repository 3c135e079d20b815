//! Commands that the node executes itself: connections, transactions, the server, the cluster. Only their rows
//! are here, so that COMMAND shows everything and every command's arity is checked in one place.

pub(super) mod connection {
    use crate::commands::rows;
    use crate::spec::{Group, Run};

    rows! { Group::Connection;
        "hello", -1, "noscript loading stale fast no_auth allow_busy", &[], "6.0.0",
            "O(1)", "Handshake with Redis.", Run::Gateway;
        "auth", -2, "noscript loading stale fast no_auth allow_busy",
            &[], "1.0.0",
            "O(N) where N is the number of passwords defined for the user",
            "Authenticate to the server.", Run::Gateway;
        "ping", -1, "fast", &[], "1.0.0",
            "O(1)", "Ping the server.", Run::Gateway;
        "echo", 2, "loading stale fast", &[], "1.0.0",
            "O(1)", "Echo the given string.", Run::Gateway;
        "select", 2, "loading stale fast", &[], "1.0.0",
            "O(1)", "Change the selected database for the current connection.", Run::Gateway;
        "quit", -1, "noscript loading stale fast no_auth allow_busy", &[], "1.0.0",
            "O(1)", "Close the connection.", Run::Gateway;
        "reset", 1, "noscript loading stale fast no_auth allow_busy", &[], "6.2.0",
            "O(1)", "Reset the connection.", Run::Gateway;
        "client", -2, "", &[], "2.4.0",
            "Depends on subcommand", "A container for client connection commands.", Run::Gateway;
    }
}

pub(super) mod transactions {
    use crate::commands::{key, rows};
    use crate::spec::{Group, Run};

    rows! { Group::Transactions;
        "multi", 1, "noscript loading stale fast allow_busy", &[], "1.2.0",
            "O(1)", "Mark the start of a transaction block.", Run::Gateway;
        "exec", 1, "noscript loading stale skip_slowlog",
            &[], "1.2.0",
            "Depends on commands in the transaction",
            "Execute all commands issued after MULTI.", Run::Gateway;
        "discard", 1, "noscript loading stale fast allow_busy",
            &[], "2.0.0",
            "O(N), when N is the number of queued commands",
            "Discard all commands issued after MULTI.", Run::Gateway;
        "watch", -2, "noscript loading stale fast allow_busy",
            &[key("RO", 1, -1, 1)], "2.2.0",
            "O(1) for every key",
            "Watch the given keys to determine execution of the MULTI/EXEC block.", Run::Gateway;
        "unwatch", 1, "noscript loading stale fast allow_busy", &[], "2.2.0",
            "O(1)", "Forget about all watched keys.", Run::Gateway;
    }
}

pub(super) mod server {
    use crate::commands::rows;
    use crate::spec::{Group, Run};

    rows! { Group::Server;
        "acl", -2, "admin noscript loading stale dangerous", &[], "6.0.0",
            "Depends on subcommand", "A container for Access List Control commands.", Run::Gateway;
        "command", -1, "loading stale",
            &[], "2.8.13",
            "O(N) where N is the total number of Redis commands",
            "Get array of Redis command details.", Run::Gateway;
        "info", -1, "loading stale dangerous", &[], "1.0.0",
            "O(1)", "Get information and statistics about the server.", Run::Gateway;
        "config", -2, "dangerous", &[], "2.0.0",
            "Depends on subcommand", "A container for server configuration commands.", Run::Gateway;
        "slowlog", -2, "admin loading stale dangerous", &[], "2.2.12",
            "Depends on subcommand", "A container for slow log commands.", Run::Gateway;
        "latency", -2, "admin noscript loading stale dangerous", &[], "2.8.13",
            "Depends on subcommand", "A container for latency diagnostics commands.", Run::Gateway;
        "migrate", -6, "movablekeys dangerous", &[], "2.6.0",
            "O(1)", "Refused: DUMP here and RESTORE there move a key.", Run::Gateway;
        "time", 1, "loading stale fast", &[], "2.6.0",
            "O(1)", "Return the current server time.", Run::Gateway;
        "wait", 3, "noscript", &[], "3.0.0",
            "O(1)", "Wait until earlier writes of this connection are replicated.", Run::Gateway;
        "monitor", 1, "admin noscript loading stale dangerous", &[], "1.0.0",
            "O(1)", "Listen for all commands that come through this node.", Run::Gateway;
        "role", 1, "noscript loading stale fast admin dangerous", &[], "2.8.12",
            "O(1)", "Return the role of the instance in the context of replication.", Run::Gateway;
        "lastsave", 1, "admin loading stale fast dangerous", &[], "1.0.0",
            "O(1)", "Return the UNIX time of the last save to disk.", Run::Gateway;
    }
}

pub(super) mod pubsub {
    use crate::commands::rows;
    use crate::spec::{Group, Run};

    rows! { Group::PubSub, level 1;
        "publish", 3, "pubsub loading stale fast", &[], "2.0.0",
            "O(N+M) where N is the number of clients subscribed to the receiving channel and M is the total number of \
             subscribed patterns (by any client).",
            "Post a message to a channel.", Run::Gateway;
        "subscribe", -2, "pubsub noscript loading stale", &[], "2.0.0",
            "O(N) where N is the number of channels to subscribe to.",
            "Listen for messages published to the given channels.", Run::Gateway;
        "unsubscribe", -1, "pubsub noscript loading stale", &[], "2.0.0",
            "O(N) where N is the number of clients already subscribed to a channel.",
            "Stop listening for messages posted to the given channels.", Run::Gateway;
        "psubscribe", -2, "pubsub noscript loading stale", &[], "2.0.0",
            "O(N) where N is the number of patterns the client is already subscribed to.",
            "Listen for messages published to channels matching the given patterns.", Run::Gateway;
        "punsubscribe", -1, "pubsub noscript loading stale", &[], "2.0.0",
            "O(N+M) where N is the number of patterns the client is already subscribed and M is the number of total \
             patterns subscribed in the system (by any client).",
            "Stop listening for messages posted to channels matching the given patterns.", Run::Gateway;
        "spublish", 3, "pubsub loading stale fast", &[], "7.0.0",
            "O(N) where N is the number of clients subscribed to the receiving shard channel.",
            "Post a message to a shard channel.", Run::Gateway;
        "ssubscribe", -2, "pubsub noscript loading stale", &[], "7.0.0",
            "O(N) where N is the number of shard channels to subscribe to.",
            "Listen for messages published to the given shard channels.", Run::Gateway;
        "sunsubscribe", -1, "pubsub noscript loading stale", &[], "7.0.0",
            "O(N) where N is the number of clients already subscribed to a channel.",
            "Stop listening for messages posted to the given shard channels.", Run::Gateway;
        "pubsub", -2, "", &[], "2.8.0",
            "Depends on subcommand.", "A container for Pub/Sub commands.", Run::Gateway;
    }
}

pub(super) mod cluster {
    use crate::commands::rows;
    use crate::spec::{Group, Run};

    rows! { Group::Cluster;
        "cluster", -2, "", &[], "3.0.0",
            "Depends on subcommand", "A container for cluster commands.", Run::Gateway;
        "asking", 1, "fast", &[], "3.0.0",
            "O(1)", "Nothing: any node takes any command.", Run::Gateway;
        "readonly", 1, "loading stale fast", &[], "3.0.0",
            "O(1)", "Let this node's own replicas answer this connection's reads.", Run::Gateway;
        "readwrite", 1, "loading stale fast", &[], "3.0.0",
            "O(1)", "Let leaders answer this connection's reads.", Run::Gateway;
        "keyspace", -2, "admin dangerous", &[], "0.1.0",
            "O(1)", "Declare, change, show and explain the contract of a keyspace.", Run::Gateway;
        "node", -2, "admin dangerous", &[], "0.1.0",
            "O(1)", "List the nodes of the cluster, let one join.", Run::Gateway;
        "atoll", -2, "dangerous", &[], "0.1.0",
            "O(1)", "A container for what only Atoll has.", Run::Gateway;
    }
}
