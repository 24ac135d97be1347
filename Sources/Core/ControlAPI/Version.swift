// The version of vipd and vipctl, which are released together.

/// The version, as `--version` prints it and `NodeStatus.version` holds it.
public let vipdVersion = "0.15.0"
