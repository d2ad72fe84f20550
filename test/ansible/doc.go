// Package ansible runs the playbooks of deploy/ansible with Debian's ansible-core. The machines are hosts of the lab, each
// with a disk, sshd, apt and systemd of its own.
package ansible
