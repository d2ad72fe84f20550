"""The decisions of rolling-update.yml, from "ipvsd status --json" (docs/status.md)."""

import ipaddress
import json
import shlex
from typing import Any, Callable, Union

# A JSON object, or an entry as entries returns it.
Object = dict[str, Any]

# Marks the holds of the playbook. It ends no others.
REASON = "rolling update by Ansible"

# The user of these holds. With the login, they would replace those of an operator who has the same one.
USER = "rolling-update.yml"


def choose_director(results: list[Object]) -> Object:
    """Returns the name and status of an active director, or else of a standby that sees one, and why others won't do."""
    usable: list[Object] = []
    problems = []
    for result in results:
        name = result["item"]
        if not result.get("stdout"):
            problems.append(f"{name}: {result.get('stderr') or result.get('msg')}")
            continue
        status = json.loads(result["stdout"])
        if status["active"] or all(group["holder"] for group in status.get("cluster", {}).get("groups", [])):
            usable.append({"name": name, "status": status})
        else:
            problems.append(f"{name}: it is a standby and sees no active director")
    return max(usable, key=lambda director: bool(director["status"]["active"]), default={"problems": problems})


def entries(status: Union[Object, str], addresses: list[str]) -> list[Object]:
    """Returns the real servers with one of a machine's addresses, in all virtual services."""
    parsed = json.loads(status or "{}") if isinstance(status, str) else status
    own = {ipaddress.ip_address(address) for address in addresses}

    def is_own(real: Object) -> bool:
        return ipaddress.ip_address(real["address"].rpartition(":")[0].strip("[]")) in own

    found = []
    for virtual in parsed.get("virtuals") or []:
        reals = [real for real in virtual["reals"] or [] if "verdict" in real]  # not the fallback, nor one that leaves
        others = [real for real in reals if not is_own(real)]
        for real in filter(is_own, reals):
            holds = real.get("holds", [])
            found.append({
                "name": f"{real['address']} of {virtual['name']}",
                "arguments": shlex.join([real["address"], "--virtual", virtual["service"]]),
                "state": real["state"],
                "own_holds": [hold["by"] for hold in holds if hold.get("reason") == REASON],
                "held_by_operator": any(hold.get("reason") != REASON for hold in holds),
                "last": real["weight"] > 0 and not any(can_replace(other, real) for other in others),
                "verdict": real["verdict"],
                "checks": [check.get("last") for check in real.get("checks", [real["check"]]) if check["type"] not in ("on", "off")],
            })
    return found


def can_replace(other: Object, real: Object) -> bool:
    """Reports whether other serves, or is a backup that will when real is drained."""
    if other["state"] not in ("up", "unchecked") or other.get("damped"):
        return False
    return bool(other["weight"] > 0 or other["configured"] > 0 and other.get("tier", 1) > real.get("tier", 1))


def drain_commands(found: list[Object], seconds: Union[int, str]) -> str:
    """Returns the shell commands that give the playbook its holds. A running drain keeps its own deadline."""
    options = f"--deadline {int(seconds)}s --by {USER} --reason {shlex.quote(REASON)}"
    needed = [entry for entry in found if not entry["own_holds"] and entry["state"] != "draining"]
    return " && ".join(f"ipvsd drain {entry['arguments']} {options}" for entry in needed)


def enable_commands(found: list[Object]) -> str:
    """Returns the shell commands that end the playbook's drains."""
    return " && ".join(f"ipvsd enable {entry['arguments']} --by {shlex.quote(by)}" for entry in found for by in entry["own_holds"])


def unhealthy(found: list[Object], before: list[Object]) -> list[str]:
    """Returns why the entries that only the playbook holds can't serve yet. Only checks after the status before count."""
    if not found:
        return ["the director does not answer, or no longer has this server"]
    old = [check for entry in before for check in entry["checks"]]
    reasons = []
    for entry in found:
        if entry["held_by_operator"] or not entry["own_holds"]:
            continue
        failed = [check["reason"] for check in entry["checks"] if check and not check["ok"]]
        if failed:
            reasons.append(f"{entry['name']} fails its check: {failed[0]}")
        elif any(not check or check in old for check in entry["checks"]):
            reasons.append(f"{entry['name']} has not been checked since the update")
        elif entry["verdict"] not in ("up", "unchecked"):
            reasons.append(f"{entry['name']} is still {entry['verdict']}")
    return reasons


class FilterModule:
    def filters(self) -> dict[str, Callable[..., Any]]:
        functions: list[Callable[..., Any]] = [choose_director, entries, drain_commands, enable_commands, unhealthy]
        return {"ipvsd_" + f.__name__: f for f in functions}
