"""Table tests of the playbooks' decisions. TestFilters runs them."""

import json
import shlex
import unittest

import ipvsd_cluster
import ipvsd_rolling_update as rolling

OWN = ["192.0.2.1", "2001:DB8:0::1"]
OURS = {"wish": "drain", "by": rolling.USER, "reason": rolling.REASON}
THEIRS = {"wish": "disable", "by": "root", "reason": "disk"}


def real(address, state="up", weight=1, ok=True, at="1", **more):
    check = {"type": "http", "last": {"ok": ok, "at": at, "reason": "refused"}}
    return {"address": address, "state": state, "weight": weight, "configured": 1, "verdict": "up", "check": check, **more}


def entries(*reals, service="192.0.2.100:80/tcp"):
    return rolling.entries({"virtuals": [{"name": "web", "service": service, "reals": list(reals)}]}, OWN)


def answer(name, active, holder):
    return {"item": name, "stdout": json.dumps({"active": active, "cluster": {"groups": [{"holder": holder}]}})}


class RollingUpdate(unittest.TestCase):
    def test_finds_all_addresses_and_ports(self):
        found = entries(real("192.0.2.1:80"), real("192.0.2.11:80"), real("[2001:db8::1]:0"), {"address": "192.0.2.1:81"})
        self.assertEqual([entry["name"] for entry in found], ["192.0.2.1:80 of web", "[2001:db8::1]:0 of web"])

    def test_last_server(self):
        for other, last in [
            (real("192.0.2.2:80"), False),
            (real("192.0.2.2:80", "unchecked"), False),
            (real("192.0.2.2:80", weight=0, tier=2), False),
            (real("192.0.2.2:80", weight=0, tier=2, damped=True), True),
            (real("192.0.2.2:80", weight=0), True),
            (real("192.0.2.2:80", "down"), True),  # with fail_open
            (real("192.0.2.2:80", "draining", 0), True),
            (real("192.0.2.1:8080"), True),  # the same machine
            ({"address": "127.0.0.1:80", "state": "fallback", "weight": 1}, True),
        ]:
            self.assertEqual(entries(real("192.0.2.1:80"), other)[0]["last"], last, other)
        self.assertFalse(entries(real("192.0.2.1:80", "down", 0))[0]["last"])

    def test_ends_only_its_own_drains(self):
        for holds, drains, ends in [
            ([], True, []),
            ([THEIRS], True, []),
            ([OURS], False, [rolling.USER]),
            ([THEIRS, OURS], False, [rolling.USER]),
            ([{**OURS, "by": "root"}], False, ["root"]),
        ]:
            found = entries(real("192.0.2.1:80", holds=holds))
            self.assertEqual(f"--by {rolling.USER} " in rolling.drain_commands(found, 1), drains, holds)
            self.assertEqual(shlex.split(rolling.enable_commands(found))[6:], ends, holds)

    def test_cuts_no_running_drain(self):
        found = entries(real("192.0.2.1:80", "draining", holds=[{**THEIRS, "wish": "drain"}]))
        self.assertEqual(rolling.drain_commands(found, 1), "")

    def test_maintenance_file_is_no_hold(self):
        self.assertFalse(entries(real("192.0.2.1:80", hold={"wish": "maintenance"}))[0]["held_by_operator"])

    def test_server_under_repair_needs_no_health(self):
        found = entries(real("192.0.2.1:80", ok=False, holds=[THEIRS, OURS]))
        self.assertEqual(rolling.unhealthy(found, []), [])

    def test_arguments_stay_text(self):
        command = rolling.enable_commands(entries(real("[2001:db8::1]:0", holds=[OURS]), service="fwmark 1/ipv6"))
        self.assertEqual(shlex.split(command), ["ipvsd", "enable", "[2001:db8::1]:0", "--virtual", "fwmark 1/ipv6", "--by", rolling.USER])

    def test_health_needs_a_new_check(self):
        before = entries(real("192.0.2.1:80", holds=[OURS]))
        for change, want in [
            ({"at": "2"}, ""),
            ({"check": {"type": "on"}}, ""),
            ({}, "has not been checked since the update"),
            ({"check": {"type": "http"}}, "has not been checked since the update"),
            ({"at": "2", "ok": False}, "fails its check: refused"),
            ({"at": "2", "verdict": "down"}, "is still down"),
        ]:
            reasons = rolling.unhealthy(entries(real("192.0.2.1:80", holds=[OURS], **change)), before)
            self.assertEqual("".join(reasons).removeprefix("192.0.2.1:80 of web "), want)
        self.assertTrue(rolling.unhealthy(rolling.entries("", OWN), before))

    def test_choose_director(self):
        lost = {"item": "lb3", "msg": "no route"}
        self.assertEqual(rolling.choose_director([lost, answer("lb1", False, "lb2"), answer("lb2", True, "lb2")])["name"], "lb2")
        self.assertEqual(rolling.choose_director([lost, answer("lb1", False, "lb3")])["name"], "lb1")
        self.assertEqual(rolling.choose_director([lost, answer("lb1", False, "")]),
                         {"problems": ["lb3: no route", "lb1: it is a standby and sees no active director"]})


class Cluster(unittest.TestCase):
    def test_missing(self):
        for member, holder, state, want in [
            ("alive", "lb2", "standby", []),
            ("dead", "lb1", "active", ["director lb2 is dead"]),
            ("alive", "", "standby", ["no director holds group default: why"]),
            ("alive", "lb2", "fault", ["group default has the state fault here: why"]),
        ]:
            group = {"name": "default", "holder": holder, "state": state, "reason": "why"}
            cluster = {"members": [{"name": "lb2", "state": member}], "groups": [group]}
            self.assertEqual(ipvsd_cluster.missing(json.dumps({"ready": True, "cluster": cluster})), want)
        self.assertEqual(ipvsd_cluster.missing('{"ready": true}'), [])
        self.assertTrue(ipvsd_cluster.missing('{"ready": false, "kernel": {}}'))
        self.assertTrue(ipvsd_cluster.missing(""))


unittest.main()
