# Restores the VIPs of this real server, and leaves those alone that exist. It is a hook of
# ifupdown, and ipvsd-realserver-vips.service runs it beside systemd-networkd.
PATH=/usr/sbin:/usr/bin:/sbin:/bin

# The VIPs, as arguments of `ip address add`.
addresses='@ADDRESSES@'

prepare() {
  @COMMANDS@
}

set_sysctl() {
  [ ! -e "/proc/sys/$1" ] || echo "$2" >"/proc/sys/$1"
}

# Find the ifup or ifdown that runs this hook. With allow-hotplug, several run at once.
caller=$$
while read -r _ name _ parent _ <"/proc/$caller/stat" && [ "$parent" != 0 ]; do
  case $name in '(ifup)' | '(ifdown)') break ;; esac
  caller=$parent
done

# A stanza fails if its address exists, so no VIP is added while a process has one of these files.
all_stanzas=/run/ipvsd-realserver.all.$caller # it runs with -a
one_stanza=/run/ipvsd-realserver.one.$caller  # it is about to add a VIP

add() {
  for file in /run/ipvsd-realserver.*.*; do
    [ ! -d "/proc/${file##*.}" ] || return
    [ ! -e "$file" ] || rm -f "$file"
  done
  echo "$addresses" | while read -r address; do echo "address add $address"; done | ip -force -batch - 2>/dev/null
}

adds_address='.*(ip( +-[46])? +a[a-z]* +ad*|ifconfig) '

# Prints the addresses that ifup is about to add.
stanza_addresses() {
  echo "${IF_ADDRESS%/*}"
  # ifquery prints the commands of all stanzas of an interface, also of those that have run.
  if [ -e "$all_stanzas" ]; then
    grep -qxF "$IFACE" "$all_stanzas" && return
    echo "$IFACE" >>"$all_stanzas"
  fi
  ifquery "$LOGICAL" 2>/dev/null | grep -E "^(post-)?up:$adds_address" |
    grep -oE '([0-9]+\.){3}[0-9]+|([0-9A-Fa-f]*:){2,}[0-9A-Fa-f]*'
}

# Removes the VIPs that ifup is about to add.
release() {
  for address in $(stanza_addresses); do
    if echo "$addresses" | grep -qi "^$address/"; then touch "$one_stanza"; fi
    # ip also finds an IPv6 address that is spelled differently.
    ip -o address show to "$address" 2>/dev/null | while read -r _ link _ prefix _; do
      if echo "$addresses" | grep -qE "^$prefix dev $link( |\$)"; then
        touch "$one_stanza"
        ip address del "$prefix" dev "$link"
      fi
    done
  done
}

case ${1:-$PHASE:$IFACE} in
start)
  prepare
  add
  ;;
add) add ;;
watch)
  # The file is read again each time, because a later setup may add VIPs.
  ip -o monitor address | while read -r event _; do
    [ "$event" != Deleted ] || "$0" add
  done
  ;;
pre-up:--all)
  : >"$all_stanzas"
  prepare # a stanza may need a tunnel's interface
  ;;
pre-down:--all) : >"$all_stanzas" ;;
pre-up:*) release ;;
post-up:* | up:*) # ifupdown2 calls this phase up
  [ "$IFACE" != --all ] || rm -f "$all_stanzas"
  rm -f "$one_stanza"
  [ -e "$all_stanzas" ] || "$0" start
  ;;
post-down:--all) rm -f "$all_stanzas" ;;
post-down:*)
  rm -f "$one_stanza"
  # A pre-up command runs before this hook could remove its address again.
  ifquery "$LOGICAL" 2>/dev/null | grep -qE "^pre-up:$adds_address" || add
  ;;
esac
# A hook that fails would keep the interface down.
exit 0
