# Makes a machine an empty server that Ansible can log in to: server.sh NAME PRIVATE-KEY
set -eu
hostname "$1"
# apt knows no sources.
for folder in /etc/apt /var/lib/apt/lists /var/cache/apt; do mount -t tmpfs -o mode=755 tmpfs $folder; done
mkdir /etc/apt/apt.conf.d /etc/apt/preferences.d /etc/apt/sources.list.d /etc/apt/keyrings

echo 'admin:*:4000:4000::/run/admin:/bin/sh' >>/etc/passwd
echo 'admin:*:20000::::::' >>/etc/shadow
install -d -o admin /run/admin
echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers
echo "127.0.1.1 $1" >>/etc/hosts

mkdir -p /run/sshd
printf '%s\n' "$2" | install -m 600 /dev/stdin /run/host-key
ssh-keygen -y -f /run/host-key >/run/authorized-keys
cat >/run/sshd.conf <<'END'
HostKey /run/host-key
AuthorizedKeysFile /run/authorized-keys
KexAlgorithms curve25519-sha256
Subsystem sftp internal-sftp
END
# Root's login files are those of whoever runs the test.
usermod --shell /bin/sh --password '*' root
/usr/sbin/sshd -f /run/sshd.conf
