
# Restores the filters of --retry on a network card. It must be up, so that the operator's own qdisc comes first.
restore_filters() {
  case $1 in eth[0-9] | eth[0-9][0-9]) ;; *) [ -e "/sys/class/net/$1/device" ] || return ;; esac
  [ -n "$(ip link show dev "$1" up)" ] || return
  @ADD_QDISC@
  tc qdisc show dev "$1" | grep -q '^qdisc clsact' || return
  [ -z "$(tc filter show dev "$1" egress pref @PREFERENCE@)" ] || return
  @ADD_FILTERS@
}

case $1 in
start | retry) for link in /sys/class/net/*; do restore_filters "${link##*/}" 2>/dev/null; done ;;
watch) ip -o monitor address | while read -r _; do "$0" retry; done & ;; # a card may appear later
esac
