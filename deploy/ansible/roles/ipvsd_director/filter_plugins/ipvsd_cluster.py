"""Reads the cluster's state from "ipvsd status --json" (docs/status.md)."""

import json
from typing import Callable


def missing(text: str) -> list[str]:
    """Returns the reasons why this director could not serve now, or why its cluster is not whole."""
    if not text:
        return ["the director does not run; see journalctl -u ipvsd"]
    status = json.loads(text)
    reasons = [] if status["ready"] else ["the director is not ready " + status["kernel"].get("error", "")]
    cluster = status.get("cluster", {})
    for member in cluster.get("members", []):
        if member["state"] != "alive":
            reasons.append(f"director {member['name'] or member['address']} is {member['state']} {member.get('error', '')}")
    for group in cluster.get("groups", []):
        if not group["holder"]:
            reasons.append(f"no director holds group {group['name']}: {group['reason']}")
        elif group["state"] not in ("active", "standby"):
            reasons.append(f"group {group['name']} has the state {group['state']} here: {group['reason']}")
    return [reason.strip() for reason in reasons]


class FilterModule:
    def filters(self) -> dict[str, Callable[[str], list[str]]]:
        return {"ipvsd_missing": missing}
